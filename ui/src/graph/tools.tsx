// The graph's toolbar: peer search, grouping, link width and layout.

import { useState } from "preact/hooks";
import { type Collapse, collapses, grouping } from "../model/grouping";
import { sitesOf } from "../model/places";
import type { Bench } from "../model/run";
import { hasSpread } from "../protocol/spread";
import { watchRun } from "../state/bench";
import { adjust } from "../state/route";
import { setLasso } from "../state/selection";
import { noPeerSentence } from "../words/sentences";
import { bar, by, collapse, fitAsked, goal, layout, opened, sought } from "./settings";
import type { Layout } from "./talk";

const LAYOUT_NAMES: Record<Layout, [string, string]> = {
  ring: ["Ring", "In circles, by peer number"],
  grid: ["Grid", "In rows, by peer number"],
  force: ["Force", "Peers that exchange messages attract each other"],
  places: ["Sites", "By network site: distance reflects latency"],
  tree: ["Tree", "Tree of first deliveries, with the origin at the centre"],
  own: ["Protocol", "Positions reported by the protocol"],
};

const COLLAPSE_NAMES: Record<Collapse, string> = {
  none: "No grouping",
  community: "By community",
  place: "By site",
  side: "By partition",
  connected: "By component",
};

/** Returns the layouts available for a run, the default first. */
export function layouts(bench: Bench): Layout[] {
  if (bench.aggregated) return ["grid", "ring", "force"];
  // If the protocol reports positions, they are the default layout.
  const out: Layout[] = bench.positions.size > 0 ? ["own", "ring", "force"] : ["ring", "force"];
  if (sitesOf(bench.run.plan)) out.push("places");
  if (bench.run.folder) out.push("tree");
  return out;
}

/** Returns the chosen layout if it is available, otherwise the default. */
export function layoutOf(bench: Bench, chosen: Layout | null): Layout {
  const offered = layouts(bench);
  // A URL can request the protocol's layout before any positions have arrived.
  if (chosen === "own" && !bench.aggregated) return chosen;
  return chosen && offered.includes(chosen) ? chosen : (offered[0] ?? "ring");
}

/** Whether the spread is shown in place of the groups: by default, if there is one. */
export function showsSpread(bench: Bench): boolean {
  return hasSpread(bench) && layout.value === null;
}

export function Tools({ bench, now }: { bench: Bench; now: Layout }) {
  watchRun();
  // On a key ring, peers are shown individually, so hide the grouping control unless it is in use.
  const isCircle = now === "own" && bench.isCircle;
  return (
    <>
      <Find bench={bench} />
      <span class="grow" />
      {isCircle && <Bars bench={bench} />}
      {(!isCircle || collapse.value !== "none") && <Gather bench={bench} />}
      <fieldset class="segments" aria-label="Link width">
        {(["count", "bytes"] as const).map((name) => (
          <button
            type="button"
            key={name}
            data-testid={`by-${name}`}
            aria-pressed={by.value === name}
            title={
              name === "count" ? "Scale link width by message count" : "Scale link width by bytes"
            }
            onClick={() => adjust({ by: name === "count" ? null : name })}
          >
            {name === "count" ? "Messages" : "Bytes"}
          </button>
        ))}
      </fieldset>
      <fieldset class="segments" aria-label="Layout">
        {hasSpread(bench) && (
          <button
            type="button"
            data-testid="layout-spread"
            aria-pressed={showsSpread(bench)}
            title="Peers by their number of hops from the origin"
            onClick={() => adjust({ layout: null })}
          >
            Spread
          </button>
        )}
        {layouts(bench).map((name, i) => (
          <button
            type="button"
            key={name}
            data-testid={`layout-${name}`}
            aria-pressed={now === name && !showsSpread(bench)}
            title={LAYOUT_NAMES[name][1]}
            onClick={() => adjust({ layout: i === 0 && !hasSpread(bench) ? null : name })}
          >
            {LAYOUT_NAMES[name][0]}
          </button>
        ))}
      </fieldset>
      <button type="button" class="plain" title="Zoom to fit (f)" onClick={() => fitAsked.value++}>
        Fit
      </button>
    </>
  );
}

/** Selects the gauge to draw as a bar at each peer. */
function Bars({ bench }: { bench: Bench }) {
  watchRun();
  if (bench.measures.length === 0) return null;
  return (
    <select
      class="gather"
      data-testid="graph-bar"
      aria-label="Metric to show as a bar at each peer"
      title="Metric to show as a bar at each peer"
      value={bar.value ?? ""}
      onChange={(event) => adjust({ bar: event.currentTarget.value || null })}
    >
      <option value="">No bars</option>
      {bench.measures.map((name) => (
        <option key={name} value={name}>
          Bars: {name}
        </option>
      ))}
    </select>
  );
}

function Gather({ bench }: { bench: Bench }) {
  watchRun();
  const offered = collapses(bench);
  if (offered.length < 2) return null;
  const choose = (name: string) => {
    opened.value = [];
    adjust({ collapse: name === "none" ? null : name });
  };
  return (
    <>
      {opened.value.length > 0 && (
        <button
          type="button"
          class="plain"
          title="Collapse the expanded groups"
          onClick={() => {
            opened.value = [];
          }}
        >
          Collapse
        </button>
      )}
      <select
        class="gather"
        data-testid="graph-collapse"
        aria-label="Group peers"
        title="Group peers; click a group to expand it"
        value={offered.includes(collapse.value) ? collapse.value : "none"}
        onChange={(event) => choose(event.currentTarget.value)}
      >
        {offered.map((name) => (
          <option key={name} value={name}>
            {COLLAPSE_NAMES[name]}
          </option>
        ))}
      </select>
    </>
  );
}

/** Expands the group that contains a peer, if any. */
function openGroupOf(bench: Bench, peer: number): void {
  const group = grouping(bench, collapse.peek())?.of[peer] ?? -1;
  if (group >= 0 && !opened.peek().includes(group)) opened.value = [...opened.peek(), group];
}

/** Finds a peer by number or name. Enter selects it and brings it into view. */
function Find({ bench }: { bench: Bench }) {
  const [problem, setProblem] = useState<string | null>(null);
  const find = (text: string) => {
    const wanted = text.trim();
    if (wanted === "") return setProblem(null);
    const peer = bench.peers.named(wanted) ?? Number(wanted);
    if (!Number.isInteger(peer) || peer < 1 || peer > bench.size)
      return setProblem(noPeerSentence(wanted, bench.size));
    setProblem(null);
    goal.value = null;
    setLasso([]);
    adjust({ peer });
    openGroupOf(bench, peer);
    sought.value = { peer };
    // Release the focus so that the global shortcuts work again.
    if (document.activeElement instanceof HTMLElement) document.activeElement.blur();
  };
  return (
    <form
      class="find"
      onSubmit={(event) => {
        event.preventDefault();
        find(new FormData(event.currentTarget).get("peer")?.toString() ?? "");
      }}
    >
      <input
        id="graph-find"
        name="peer"
        data-testid="graph-find"
        placeholder="Find a peer"
        aria-label="Find a peer by number or name"
        aria-invalid={problem !== null}
        autocomplete="off"
        onInput={() => setProblem(null)}
      />
      {problem && (
        <p class="find-problem" role="alert" data-testid="graph-find-problem">
          {problem}
        </p>
      )}
    </form>
  );
}

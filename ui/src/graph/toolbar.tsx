// The graph's toolbar: peer search, grouping, link width and layout.

import { useState } from "preact/hooks";
import { focusFaultControls } from "../inspector/fault-controls";
import { type Collapse, collapses, grouping } from "../model/grouping";
import type { RunModel } from "../model/run";
import { sitesOf } from "../model/sites";
import { hasSpread } from "../protocol/spread";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { session, setLasso } from "../state/session";
import { noPeerSentence } from "../text/sentences";
import { bar, by, collapse, fitRequests, goal, layout, opened } from "./settings";
import type { Layout } from "./worker-messages";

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
export function layouts(model: RunModel): Layout[] {
  if (model.aggregated) return ["grid", "ring", "force"];
  // If the protocol reports peer positions, use them as the default layout.
  const out: Layout[] = model.positions.size > 0 ? ["own", "ring", "force"] : ["ring", "force"];
  if (sitesOf(model.run.plan)) out.push("places");
  if (model.run.folder) out.push("tree");
  return out;
}

/** Returns the chosen layout if it is available, otherwise the default. */
export function layoutOf(model: RunModel, chosen: Layout | null): Layout {
  const offered = layouts(model);
  // A URL can request the protocol's layout before any positions have arrived.
  if (chosen === "own" && !model.aggregated) return chosen;
  return chosen && offered.includes(chosen) ? chosen : (offered[0] ?? "ring");
}

/** Whether to show the hop-count view instead of the group grid. It is the default if available. */
export function showsSpread(model: RunModel): boolean {
  return hasSpread(model) && layout.value === null;
}

export function Toolbar({ model, now }: { model: RunModel; now: Layout }) {
  watchRun();
  // On a key ring, peers are shown individually, so hide the grouping control unless it is in use.
  const isCircle = now === "own" && model.isCircle;
  return (
    <>
      <Find model={model} />
      <span class="grow" />
      {isCircle && <Bars model={model} />}
      {(!isCircle || collapse.value !== "none") && <GroupingMenu model={model} />}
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
            onClick={() => updateRoute({ by: name === "count" ? null : name })}
          >
            {name === "count" ? "Messages" : "Bytes"}
          </button>
        ))}
      </fieldset>
      <fieldset class="segments" aria-label="Layout">
        {hasSpread(model) && (
          <button
            type="button"
            data-testid="layout-spread"
            aria-pressed={showsSpread(model)}
            title="Peers by their number of hops from the origin"
            onClick={() => updateRoute({ layout: null })}
          >
            Spread
          </button>
        )}
        {layouts(model).map((name, i) => (
          <button
            type="button"
            key={name}
            data-testid={`layout-${name}`}
            aria-pressed={now === name && !showsSpread(model)}
            title={LAYOUT_NAMES[name][1]}
            onClick={() => updateRoute({ layout: i === 0 && !hasSpread(model) ? null : name })}
          >
            {LAYOUT_NAMES[name][0]}
          </button>
        ))}
      </fieldset>
      <button
        type="button"
        class="plain"
        title="Zoom to fit (f)"
        onClick={() => fitRequests.value++}
      >
        Fit
      </button>
    </>
  );
}

function Bars({ model }: { model: RunModel }) {
  watchRun();
  if (model.measures.length === 0) return null;
  return (
    <select
      class="gather"
      data-testid="graph-bar"
      aria-label="Metric to show as a bar at each peer"
      title="Metric to show as a bar at each peer"
      value={bar.value ?? ""}
      onChange={(event) => updateRoute({ bar: event.currentTarget.value || null })}
    >
      <option value="">No bars</option>
      {model.measures.map((name) => (
        <option key={name} value={name}>
          Bars: {name}
        </option>
      ))}
    </select>
  );
}

function GroupingMenu({ model }: { model: RunModel }) {
  watchRun();
  const offered = collapses(model);
  if (offered.length < 2) return null;
  const choose = (name: string) => {
    opened.value = [];
    updateRoute({ collapse: name === "none" ? null : name });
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

function openGroupOf(model: RunModel, peer: number): void {
  const group = grouping(model, collapse.peek())?.of[peer] ?? -1;
  if (group >= 0 && !opened.peek().includes(group)) opened.value = [...opened.peek(), group];
}

/** Finds a peer by number or name. Enter selects it and brings it into view. */
function Find({ model }: { model: RunModel }) {
  const [problem, setProblem] = useState<string | null>(null);
  const find = (text: string) => {
    const wanted = text.trim();
    if (wanted === "") return setProblem(null);
    const peer = model.peers.named(wanted) ?? Number(wanted);
    if (!Number.isInteger(peer) || peer < 1 || peer > model.size)
      return setProblem(noPeerSentence(wanted, model.size));
    setProblem(null);
    goal.value = null;
    setLasso([]);
    updateRoute({ peer });
    openGroupOf(model, peer);
    session.peek().peerToReveal.value = { peer };
    focusFaultControls();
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

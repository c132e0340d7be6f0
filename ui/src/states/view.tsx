// The statechart view: shows how many peers are in each state at the cursor, based on reported entries and exits.

import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Chart, Charts } from "../api/trace";
import type { RunModel } from "../model/run";
import { experiments } from "../state/gallery";
import { go, route, selectedPeer, updateRoute } from "../state/route";
import { isNetwork, networkProblem } from "../systems/chart-network/status";
import { exact, plural, quoted, span } from "../text/format";
import { ChartDiagram } from "./chart";
import { statesOf, useCharts } from "./charts";
import { useFlashes } from "./flash";
import type { Layout } from "./layout";
import { advanced } from "./live";

/** Maximum number of charts shown side by side. Further charts are viewed one at a time. */
const TILES_MAX = 6;

export function StatesView({ model }: { model: RunModel }) {
  const { charts: recorded, error, t } = useCharts(model);
  const flashes = useFlashes(model);
  const wanted = route.value.at === "run" ? route.value.community : null;
  const peer = selectedPeer.value;
  if (error && !recorded) return <p class="empty">{error}</p>;
  if (!recorded) return <p class="empty">Loading states…</p>;
  const isNow = t === null && model.run.state !== "ended" && isNetwork(model.run);
  const charts = isNow ? advanced(recorded, model.logBuffer.entries) : recorded;
  const one = charts.charts.find((chart) => chart.name === wanted);
  const shown = one ? [one] : charts.charts.slice(0, TILES_MAX);
  const [first] = shown;
  if (!first) return <NoStates model={model} />;
  const when = isNow ? "Now" : t === null ? "At the end of the recording" : `At ${span(t)}`;
  return (
    <div class="states">
      <div class="states-tools">
        {charts.charts.length > 1 && <Choice charts={charts.charts} now={one ?? null} />}
        <PeerChoice model={model} />
        <p class="states-words number" data-testid="states-words" role="status">
          {when}:{" "}
          {peer !== null
            ? peerSentence(charts, peer, model.peers.label(peer))
            : shown.length === 1
              ? countsSentence(first)
              : `${plural(charts.charts.length, "chart")}.`}
        </p>
      </div>
      <div class={`states-stages tiles-${shown.length}`}>
        {shown.map((chart) => (
          <ChartTile
            key={chart.name}
            {...{ model, chart, charts, peer, flashes }}
            titled={shown.length > 1}
          />
        ))}
      </div>
      {error && (
        <p class="notice" role="alert">
          {error}
        </p>
      )}
    </div>
  );
}

type ChartTileProps = Omit<Parameters<typeof ChartDiagram>[0], "layout"> & { titled: boolean };

function ChartTile({ titled, ...of }: ChartTileProps) {
  const { name } = of.chart;
  const tile = useRef<HTMLElement>(null);
  const layout = useLayout(of.chart, tile);
  return (
    <section class="states-stage" ref={tile} aria-label={`Statechart of ${name || "the peers"}`}>
      {titled && <h2>{name || "peers"}</h2>}
      {layout && <ChartDiagram {...of} layout={layout} />}
    </section>
  );
}

/** Summarizes the peers per state: `3 peers in "follower", 1 in "leader".` */
export function countsSentence(chart: Chart): string {
  const held = chart.states.filter((state) => state.peers_now > 0);
  if (held.length === 0) return "no peer is in any state.";
  return `${held
    .map(({ name, peers_now }, i) =>
      i === 0
        ? `${plural(peers_now, "peer")} in ${quoted(name)}`
        : `${exact(peers_now)} in ${quoted(name)}`,
    )
    .join(", ")}.`;
}

/** Describes a peer's active states: `peer 3 is in "up › leader".` */
export function peerSentence(charts: Charts, peer: number, label: string): string {
  const of = charts.charts.map((chart) => statesOf(charts, chart.name, peer).join(" › "));
  return `peer ${label} is in ${of.filter(Boolean).map(quoted).join(" and ") || "no state"}.`;
}

/** Lays out a chart, loading the layout library on demand. The layout changes only with the chart's structure. */
function useLayout(chart: Chart | null, tile: RefObject<HTMLElement | null>): Layout | null {
  const [layout, setLayout] = useState<Layout | null>(null);
  const shape = chart && JSON.stringify(shapeOf(chart));
  useEffect(() => {
    let late = false;
    if (chart)
      void import("./arrange").then(({ layoutOf }) => {
        if (late) return;
        const across = layoutOf(chart, true);
        const down = layoutOf(chart, false);
        setLayout(scaleIn(tile.current, down) > scaleIn(tile.current, across) ? down : across);
      });
    return () => {
      late = true;
    };
  }, [shape]);
  // Hide the old layout if it lacks some of the chart's states, until the new one is ready.
  const fits = layout && chart?.states.every((s) => layout.boxes.some((b) => b.name === s.name));
  return fits ? layout : null;
}

/** Returns the scale at which a layout fits into an element, at most 1. */
function scaleIn(tile: HTMLElement | null, layout: Layout): number {
  if (!tile) return 0;
  return Math.min(1, tile.clientWidth / layout.width, tile.clientHeight / layout.height);
}

/** Returns the parts of a chart that affect its layout. Counts are excluded. */
function shapeOf(chart: Chart) {
  return {
    states: chart.states.map(({ name, parent }) => [name, parent]),
    arrows: chart.transitions.map(({ from, to, triggers }) => [from, to, triggers.map(([n]) => n)]),
    initial: chart.initial,
  };
}

function Choice({ charts, now }: { charts: readonly Chart[]; now: Chart | null }) {
  return (
    <fieldset class="segments" aria-label="Chart">
      <button
        type="button"
        aria-pressed={now === null}
        onClick={() => updateRoute({ community: null })}
      >
        {charts.length > TILES_MAX ? `First ${TILES_MAX}` : "All"}
      </button>
      {charts.map(({ name }) => (
        <button
          type="button"
          key={name}
          aria-pressed={name === now?.name}
          onClick={() => updateRoute({ community: name })}
        >
          {name || "peers"}
        </button>
      ))}
    </fieldset>
  );
}

/** With more peers than this, a text field replaces the menu. */
const LISTED_MAX = 200;

function PeerChoice({ model }: { model: RunModel }) {
  const peer = selectedPeer.value;
  const choose = (text: string) => {
    const id = Number(text);
    updateRoute({ peer: Number.isInteger(id) && id > 0 && id <= model.run.peers ? id : null });
  };
  if (model.run.peers > LISTED_MAX)
    return (
      <input
        class="short number"
        type="text"
        inputMode="numeric"
        placeholder="peer"
        aria-label="Peer whose states are highlighted"
        data-testid="states-peer"
        value={peer ?? ""}
        onChange={(event) => choose(event.currentTarget.value)}
      />
    );
  return (
    <select
      aria-label="Peer whose states are highlighted"
      data-testid="states-peer"
      value={String(peer ?? "")}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      <option value="">all peers</option>
      {Array.from({ length: model.run.peers }, (_, i) => i + 1).map((id) => (
        <option key={id} value={id}>
          peer {model.peers.label(id)}
        </option>
      ))}
    </select>
  );
}

/** An example experiment whose peers report states. */
const EXAMPLE_EXPERIMENT = "election";

function NoStates({ model }: { model: RunModel }) {
  if (isNetwork(model.run) && model.run.state !== "ended")
    return (
      <p class="empty" data-testid="no-states">
        {networkProblem(model) ??
          "No chart has reported a state yet. Each chart appears when it does."}
      </p>
    );
  const known = experiments.value?.some((e) => e.name === EXAMPLE_EXPERIMENT && !e.broken);
  return (
    <div class="empty" data-testid="no-states">
      <div>
        <p>
          No peer in this run has reported a state. A statechart appears here when the protocol
          reports entering and exiting states.
        </p>
        {known && (
          <button
            type="button"
            class="plain"
            onClick={() => go({ at: "bench", experiment: EXAMPLE_EXPERIMENT })}
          >
            Open the election example
          </button>
        )}
      </div>
    </div>
  );
}

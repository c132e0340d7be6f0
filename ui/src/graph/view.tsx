// The graph view: one graph per community, the legend, and a text list of the peers.

import { useEffect } from "preact/hooks";
import type { RunModel } from "../model/run";
import { Dock } from "../protocol/dock";
import { Logs } from "../protocol/logs";
import { Spread } from "../protocol/spread";
import { watchRun } from "../state/open-run";
import { route, selectedPeer, updateRoute } from "../state/route";
import { graphedCommunities, networkProblem } from "../systems/chart-network/status";
import { GraphCanvas, GraphLoading } from "./canvas";
import { Legend } from "./legend";
import { PeerList } from "./peer-list";
import { followPlan } from "./plan";
import { acquireRenderClient, releaseRenderClient } from "./render-client";
import { goal, hiddenKinds, hiddenRelations, layout, opened, transportKinds } from "./settings";
import { layoutOf, showsSpread, Toolbar } from "./toolbar";
import { useTree } from "./tree";
import type { Layout } from "./worker-messages";

/** Maximum number of graphs side by side. Further communities are viewed one at a time. */
const TILES_MAX = 4;

export function GraphView({ model }: { model: RunModel }) {
  watchRun();
  useEffect(() => {
    hiddenKinds.value = new Set(transportKinds(model.kinds));
    hiddenRelations.value = new Set();
    opened.value = [];
    goal.value = null;
    return followPlan(model);
  }, [model]);
  // The render worker takes long to start, so it does that while the run is still loading.
  useEffect(() => {
    const client = acquireRenderClient(model);
    return () => releaseRenderClient(client);
  }, [model]);
  // The highlighted path starts at the selected peer, so clear the path when nothing is selected.
  useEffect(() => {
    if (selectedPeer.value === null) goal.value = null;
  }, [selectedPeer.value]);
  const names = graphedCommunities(model);
  const wanted = route.value.at === "run" ? route.value.community : null;
  const one = wanted === null ? -1 : names.indexOf(wanted);
  const shown = shownCommunities(names.length, one);
  const size = model.aggregated ? model.groups.list.length : model.peers.size;
  const isLoading = size === 0 && (!model.hasHello || model.loading !== null);
  const now = layoutOf(model, layout.value);
  return (
    <div class={names.length > 1 ? "graph many" : "graph"}>
      <div class="graph-tools">
        {names.length > 1 && <Communities names={names} one={one} />}
        <Toolbar model={model} now={now} />
      </div>
      <div class="graph-main">
        {showsSpread(model) ? (
          <Spread model={model} />
        ) : (
          <div class={`pictures tiles-${shown.length}`}>
            {shown.map((community, i) => (
              <figure key={`${community}`}>
                {shown.length > 1 && community !== null && (
                  <figcaption>{names[community]}</figcaption>
                )}
                {model.hasHello && (
                  <Tile model={model} community={community} layout={now} first={i === 0} />
                )}
              </figure>
            ))}
          </div>
        )}
        <Dock model={model} />
      </div>
      {isLoading && <GraphLoading />}
      {size === 0 && !isLoading && (
        <p class="graph-empty">{networkProblem(model) ?? "Waiting for the first peer to start."}</p>
      )}
      <Legend model={model} />
      <Logs model={model} />
      {!model.aggregated && <PeerList model={model} />}
    </div>
  );
}

interface TileProps {
  model: RunModel;
  community: number | null;
  layout: Layout;
  first: boolean;
}

function Tile({ model, community, layout: now, first }: TileProps) {
  const name = community === null ? null : (model.communities[community] ?? null);
  const tree = useTree(model, name, now === "tree");
  return (
    <>
      <GraphCanvas
        model={model}
        community={community}
        layout={now}
        branches={tree.branches}
        name={first ? "graph-canvas" : `graph-canvas-${community}`}
      />
      {tree.problem && (
        <p class="notice over" role="alert">
          {tree.problem}
        </p>
      )}
    </>
  );
}

/** Returns the communities to draw, one graph each. Null stands for a single graph of all peers. */
function shownCommunities(count: number, one: number): (number | null)[] {
  if (one >= 0) return [one];
  if (count < 2) return [null];
  return Array.from({ length: Math.min(count, TILES_MAX) }, (_, i) => i);
}

function Communities({ names, one }: { names: string[]; one: number }) {
  return (
    <fieldset class="segments" aria-label="Community">
      <button type="button" aria-pressed={one < 0} onClick={() => updateRoute({ community: null })}>
        {names.length > TILES_MAX ? `First ${TILES_MAX}` : "All"}
      </button>
      {names.map((name, i) => (
        <button
          type="button"
          key={name}
          aria-pressed={i === one}
          onClick={() => updateRoute({ community: name })}
        >
          {name}
        </button>
      ))}
    </fieldset>
  );
}

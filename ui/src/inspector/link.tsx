// Inspector panel for a link: traffic by kind and direction, and fault injection.

import type { ComponentChildren } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import { followPlan } from "../graph/plan";
import type { Edge } from "../model/edges";
import { peerName } from "../model/hosts";
import { measuredBytes } from "../model/message-metrics";
import { NetworkHistory } from "../model/network-state";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { exact, span } from "../text/format";
import { LinkFaultControls } from "./fault-controls";
import { LinkReason } from "./link-reason";
import { useLinkStats } from "./link-stats";
import { LinkConditions, LinkLatency } from "./link-status";
import { RecentEvents } from "./recent-events";

export function LinkPanel({ model, link }: { model: RunModel; link: [number, number] }) {
  watchRun();
  const [from, to] = link;
  const edges = model.edges.list.filter((e) => e.from === from && e.to === to);
  const back = model.edges.list.filter((e) => e.from === to && e.to === from);
  const times = useLinkStats(model, from, to);
  const history = useMemo(() => new NetworkHistory(), [model]);
  useEffect(() => followPlan(model), [model]);
  history.seek(model.run.plan, model.now, model.size);
  const { networkState } = history;
  return (
    <div data-testid="link" data-from={from} data-to={to}>
      <p>
        <PeerName model={model} peer={from} /> and <PeerName model={model} peer={to} />
      </p>
      <Direction model={model} from={from} to={to} edges={edges}>
        <LinkConditions model={model} networkState={networkState} from={from} to={to} />
        <LinkLatency times={times?.there ?? null} from={from} to={to} />
        <LinkReason model={model} from={from} to={to} />
      </Direction>
      <Direction model={model} from={to} to={from} edges={back}>
        <LinkConditions model={model} networkState={networkState} from={to} to={from} />
        <LinkLatency times={times?.back ?? null} from={to} to={from} />
        <LinkReason model={model} from={to} to={from} />
      </Direction>
      <LinkFaultControls link={link} model={model} />
      <RecentEvents model={model} peer={from} other={to} />
    </div>
  );
}

function PeerName({ model, peer }: { model: RunModel; peer: number }) {
  return (
    <button type="button" class="row-button" onClick={() => updateRoute({ peer })}>
      {peerName(model, peer, "Peer")}
    </button>
  );
}

interface DirectionProps {
  model: RunModel;
  from: number;
  to: number;
  edges: Edge[];
  /** The link's conditions and latency in this direction. */
  children: ComponentChildren;
}

function Direction({ model, from, to, edges, children }: DirectionProps) {
  const sum = (of: (edge: Edge) => number) => edges.reduce((total, edge) => total + of(edge), 0);
  const count = sum((e) => e.count);
  const last = Math.max(...edges.map((e) => e.last));
  const kinds = new Map<number, { count: number; bytes: number; lost: number }>();
  for (const cell of edges.flatMap((edge) => edge.kinds)) {
    const known = kinds.get(cell.kind) ?? { count: 0, bytes: 0, lost: 0 };
    known.count += cell.count;
    known.bytes += cell.bytes;
    known.lost += cell.lost;
    kinds.set(cell.kind, known);
  }
  return (
    <section
      class="direction"
      data-testid="direction"
      data-from={from}
      data-to={to}
      data-count={count}
      data-last={last}
    >
      <h3>
        {model.peers.label(from)} → {model.peers.label(to)}
        <span class="number quiet">
          {[
            exact(count),
            measuredBytes(
              model.present,
              sum((e) => e.bytes),
            ),
          ]
            .filter(Boolean)
            .join(" · ")}
        </span>
      </h3>
      {children}
      {count === 0 ? (
        <p class="quiet">No messages in this direction.</p>
      ) : (
        <>
          <ul class="pairs">
            {[...kinds].map(([kind, cell]) => (
              <li key={kind}>
                <span>{model.kinds[kind] || "message"}</span>
                <span class="number">
                  {exact(cell.count)}{" "}
                  <span class="quiet">{measuredBytes(model.present, cell.bytes)}</span>
                  {cell.lost > 0 && <span class="lost"> {exact(cell.lost)} lost</span>}
                </span>
              </li>
            ))}
          </ul>
          {Number.isFinite(last) && <p class="quiet number">last at {span(last)}</p>}
        </>
      )}
    </section>
  );
}

// Inspector panel for a link: traffic by kind and direction, and fault injection.

import type { ComponentChildren } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import { followPlan } from "../graph/plan";
import type { Edge } from "../model/edges";
import { NetworkHistory } from "../model/networkstate";
import type { Bench } from "../model/run";
import { watchRun } from "../state/bench";
import { adjust } from "../state/route";
import { bytes, exact, span } from "../words/format";
import { LinkHands } from "./breaking";
import { Latest } from "./latest";
import { useLinkTimes } from "./linktimes";
import { Now, Took } from "./linkwords";
import { Why } from "./why";

export function LinkPanel({ bench, link }: { bench: Bench; link: [number, number] }) {
  watchRun();
  const [from, to] = link;
  const there = bench.edges.list.filter((e) => e.from === from && e.to === to);
  const back = bench.edges.list.filter((e) => e.from === to && e.to === from);
  const times = useLinkTimes(bench, from, to);
  const book = useMemo(() => new NetworkHistory(), [bench]);
  useEffect(() => followPlan(bench), [bench]);
  book.look(bench.run.plan, bench.now, bench.size);
  const { networkState } = book;
  return (
    <div data-testid="link" data-from={from} data-to={to}>
      <p>
        <PeerName bench={bench} peer={from} /> and <PeerName bench={bench} peer={to} />
      </p>
      <Direction bench={bench} from={from} to={to} edges={there}>
        <Now networkState={networkState} from={from} to={to} />
        <Took times={times?.there ?? null} from={from} to={to} />
        <Why bench={bench} from={from} to={to} />
      </Direction>
      <Direction bench={bench} from={to} to={from} edges={back}>
        <Now networkState={networkState} from={to} to={from} />
        <Took times={times?.back ?? null} from={to} to={from} />
        <Why bench={bench} from={to} to={from} />
      </Direction>
      <LinkHands link={link} />
      <Latest bench={bench} peer={from} other={to} />
    </div>
  );
}

function PeerName({ bench, peer }: { bench: Bench; peer: number }) {
  return (
    <button type="button" class="row-button" onClick={() => adjust({ peer })}>
      Peer {bench.peers.label(peer)}
    </button>
  );
}

interface DirectionProps {
  bench: Bench;
  from: number;
  to: number;
  edges: Edge[];
  /** The link's conditions and latency in this direction. */
  children: ComponentChildren;
}

function Direction({ bench, from, to, edges, children }: DirectionProps) {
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
        {bench.peers.label(from)} → {bench.peers.label(to)}
        <span class="number quiet">
          {exact(count)} · {bytes(sum((e) => e.bytes))}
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
                <span>{bench.kinds[kind] || "message"}</span>
                <span class="number">
                  {exact(cell.count)} <span class="quiet">{bytes(cell.bytes)}</span>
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

// Serializes the run model, so that the render worker can restore it and apply later frames itself.

import type { CursorRow, Frame, Hello, PeerRow, Run } from "../api/types";
import type { Edge } from "./edges";
import { Bench } from "./run";

/** Values per link and kind: from, to, kind, community, count, bytes, lost, last. */
const PER_CELL = 8;

/** The part of the run model that the graph needs. */
export interface Snapshot {
  hello: Hello;
  frame: Frame;
  /** All links, packed because cloning 100,000 small arrays would block the main thread. */
  links: Float64Array;
  /** Packed deliveries: from, to, community, time of the last delivery. */
  deliveries: Float64Array;
  cursor: CursorRow | null;
  run: Run;
}

export function snapshot(bench: Bench): Snapshot {
  const { aggregated, communities, kinds, targets, measures, peers, groups, t } = bench;
  const hello: Hello = {
    ...{ type: "hello", run: bench.run, peers: aggregated ? bench.run.peers : peers.size },
    ...{ aggregated, communities, kinds, targets, measures },
    relations: bench.relations.names,
  };
  const frame: Frame = {
    ...{ type: "frame", t, peers: rows(bench), members: [...bench.members.values()] },
    labels: peers.allLabels(),
    groups: groups.list.filter(Boolean).map((g) => {
      return [g.index, g.peers, g.up, g.done, g.met, g.current, g.goal];
    }),
    positions: [...bench.positions].map(([peer, [x, y]]) => [peer, x, y]),
    published: bench.published.roleRows(),
    edges_hidden: bench.edges.hidden,
    gauges: bench.gauges.told(measures),
    ...bench.relations.told(),
  };
  const arrived = bench.edges.list.filter((edge) => edge.delivered.count > 0);
  const deliveries = Float64Array.from(
    arrived.flatMap(({ from, to, community, delivered }) => [from, to, community, delivered.last]),
  );
  return {
    hello,
    frame,
    links: pack(bench.edges.list),
    deliveries,
    cursor: bench.cursor,
    run: bench.run,
  };
}

function rows({ peers }: Bench): PeerRow[] {
  const out: PeerRow[] = [];
  for (let id = 1; id <= peers.size; id++)
    out.push([
      id,
      peers.status[id] ?? 0,
      peers.done[id] ?? 0,
      [...peers.targets(id)],
      [...peers.communities(id)],
      peers.pid[id] ?? 0,
    ]);
  return out;
}

function pack(edges: readonly Edge[]): Float64Array {
  const cells = edges.reduce((sum, edge) => sum + edge.kinds.length, 0);
  const out = new Float64Array(cells * PER_CELL);
  let at = 0;
  for (const { from, to, community, last, kinds } of edges)
    for (const { kind, count, bytes, lost } of kinds) {
      out.set([from, to, kind, community, count, bytes, lost, last], at);
      at += PER_CELL;
    }
  return out;
}

/** Restores a run model from a snapshot. */
export function revive({ hello, frame, links, deliveries, cursor, run }: Snapshot): Bench {
  const bench = new Bench(run);
  bench.take(hello);
  for (let at = 0; at < links.length; at += PER_CELL) {
    const n = (i: number) => links[at + i] ?? 0;
    bench.edges.take([n(0), n(1), n(2), n(3), n(4), n(5), n(6)], n(7));
  }
  for (let at = 0; at < deliveries.length; at += 4) {
    const [from = 0, to = 0, community = 0, last = 0] = deliveries.subarray(at, at + 4);
    bench.edges.deliver([from, to, 0, community, 1, 0, 0, last * 1e6]);
  }
  bench.take(frame);
  bench.cursor = cursor;
  return bench;
}

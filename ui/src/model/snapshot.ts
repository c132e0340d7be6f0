// Serializes the run model, so that the render worker can restore it and apply later frames itself.

import type { CursorRow, Frame, Hello, PeerRow, Run } from "../api/types";
import type { Edge } from "./edges";
import { RunModel } from "./run";

/** Values per packed traffic row: from, to, kind, community, count, bytes, lost, last. */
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

export function snapshot(model: RunModel): Snapshot {
  const { aggregated, communities, kinds, targets, measures, peers, groups, t } = model;
  const hello: Hello = {
    ...{ type: "hello", run: model.run, peers: aggregated ? model.run.peers : peers.size },
    ...{ aggregated, communities, kinds, targets, measures },
    relations: model.relations.names,
  };
  const frame: Frame = {
    ...{ type: "frame", t, peers: rows(model), members: [...model.members.values()] },
    labels: peers.allLabels(),
    groups: groups.list.filter(Boolean).map((g) => {
      return [g.index, g.peers, g.up, g.done, g.met, g.current, g.goal];
    }),
    positions: [...model.positions].map(([peer, [x, y]]) => [peer, x, y]),
    published: model.published.roleRows(),
    edges_hidden: model.edges.hidden,
    gauges: model.gauges.toRows(measures),
    ...model.relations.toFrame(),
  };
  const arrived = model.edges.list.filter((edge) => edge.delivered.count > 0);
  const deliveries = Float64Array.from(
    arrived.flatMap(({ from, to, community, delivered }) => [from, to, community, delivered.last]),
  );
  return {
    hello,
    frame,
    links: pack(model.edges.list),
    deliveries,
    cursor: model.cursor,
    run: model.run,
  };
}

function rows({ peers }: RunModel): PeerRow[] {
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

export function restore({ hello, frame, links, deliveries, cursor, run }: Snapshot): RunModel {
  const model = new RunModel(run);
  model.apply(hello);
  for (let at = 0; at < links.length; at += PER_CELL) {
    const n = (i: number) => links[at + i] ?? 0;
    model.edges.add([n(0), n(1), n(2), n(3), n(4), n(5), n(6)], n(7));
  }
  for (let at = 0; at < deliveries.length; at += 4) {
    const [from = 0, to = 0, community = 0, last = 0] = deliveries.subarray(at, at + 4);
    model.edges.deliver([from, to, 0, community, 1, 0, 0, last * 1e6]);
  }
  model.apply(frame);
  model.cursor = cursor;
  return model;
}

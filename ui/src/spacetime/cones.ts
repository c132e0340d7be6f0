// An event's causal past and future (its cones), each stored as one boundary event per peer. Events
// between the two boundaries are concurrent with the event.

import type { Cone } from "../api/recording";
import { countOf, eventAt, peerOf, type Scene } from "./scene";

/** Maximum number of cone boundary events whose times are fetched. */
const LOOKED_UP_MAX = 400;

export interface Cones {
  event: string;
  t: number;
  /** Sequence number of each peer's last event in the causal past. */
  past: ReadonlyMap<number, number>;
  /** Sequence number of each peer's first event in the causal future. */
  future: ReadonlyMap<number, number>;
  /** Number of events in the causal past, excluding the event itself. */
  pastEvents: number;
  /** Number of events in the causal future, excluding the event itself. */
  futureEvents: number;
  path: Cone["path"];
  /** The known times of the cones' boundary events, by event id. */
  times: ReadonlyMap<string, number>;
}

/** Converts the lab's response into maps for fast cone membership tests. */
export function conesOf(answer: Cone): Cones {
  return {
    ...{ event: answer.event.id, t: answer.event.t, path: answer.path },
    past: new Map(answer.past.peers.map(([peer, count]) => [peer, count])),
    future: new Map(answer.future.peers.map(([peer, count]) => [peer, count])),
    pastEvents: answer.past.events,
    futureEvents: answer.future.events,
    times: new Map(answer.path.map((event) => [event.id, event.t])),
  };
}

/** Returns whether an event is in the causal past, which includes the selected event. */
export function inPast(cones: Cones, id: string): boolean {
  return countOf(id) <= (cones.past.get(peerOf(id)) ?? -1);
}

/** Returns whether an event is in the causal future, which includes the selected event. */
export function inFuture(cones: Cones, id: string): boolean {
  return countOf(id) >= (cones.future.get(peerOf(id)) ?? Number.POSITIVE_INFINITY);
}

/** Returns the ids of the displayed peers' cone boundary events whose times are unknown. */
export function unknownFrontier(cones: Cones, scene: Scene): string[] {
  const ids: string[] = [];
  for (const peer of scene.peers)
    for (const side of [cones.past, cones.future]) {
      const count = side.get(peer);
      if (count === undefined) continue;
      const id = eventAt(peer, count);
      if (!cones.times.has(id) && !scene.byId.has(id)) ids.push(id);
    }
  return ids.slice(0, LOOKED_UP_MAX);
}

/**
 * The times at which the causal past ends and the causal future begins at one peer. Each is null if
 * that cone has no event at the peer.
 */
export interface Reach {
  past: number | null;
  future: number | null;
}

/**
 * Returns where the causal past ends and the future begins on each row. A boundary whose time is
 * unknown is estimated from the loaded events.
 */
export function reaches(cones: Cones, scene: Scene): Reach[] {
  return scene.peers.map((peer, row) => ({
    past: pastOf(cones, scene, peer, row),
    future: futureOf(cones, scene, peer, row),
  }));
}

function known(cones: Cones, scene: Scene, peer: number, count: number): number | undefined {
  const id = eventAt(peer, count);
  return scene.byId.get(id)?.event.t ?? cones.times.get(id);
}

function pastOf(cones: Cones, scene: Scene, peer: number, row: number): number | null {
  const count = cones.past.get(peer);
  if (count === undefined) return null;
  const t = known(cones, scene, peer, count);
  if (t !== undefined) return t;
  // Aggregated data has no per-event times to estimate from.
  if (scene.density) return null;
  const last = scene.byRow[row]?.findLast((mark) => mark.count <= count);
  return last?.event.t ?? null;
}

function futureOf(cones: Cones, scene: Scene, peer: number, row: number): number | null {
  const count = cones.future.get(peer);
  if (count === undefined) return null;
  const t = known(cones, scene, peer, count);
  if (t !== undefined) return t;
  if (scene.density) return null;
  const first = scene.byRow[row]?.find((mark) => mark.count >= count);
  return first?.event.t ?? null;
}

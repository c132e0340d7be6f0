// Collects the links of a graph, selects those to draw, and computes their opacity and width.

import type { Edge } from "../../model/edges";
import type { RunModel } from "../../model/run";
import type { Measure } from "../worker-messages";
import type { Scene } from "./scene";

/** Minimum link opacity. Idle links stay faintly visible, to show the shape of the network. */
export const OPACITY_MIN = 0.07;
export const OPACITY_MAX = 0.8;
/** Age, in seconds of run time, at which a link reaches its minimum opacity. */
const FADED_S = 4;
/** Number of age buckets used to select the most recent links. */
const STEPS = 512;

export interface Link {
  from: number;
  to: number;
  /** The peer-to-peer edges merged into this link. There can be several if an end is a group. */
  edges: Edge[];
  /** Message count and byte count, excluding hidden message kinds. */
  count: number;
  bytes: number;
  /** The link's most frequent message kind. */
  kind: number;
  /** Run time of the last delivered message, in seconds. */
  last: number;
  /** Whether a cut or a partition blocks the link. */
  isBlocked?: boolean;
}

/** The links of a graph, rebuilt whenever the run or the scene changes. */
export class Links {
  list: Link[] = [];
  /** With grouping, links between the same two discs are merged. Keyed by the pair of disc indices. */
  private merged = new Map<number, Link>();

  /** Collects all links between the discs of a scene, ignoring hidden message kinds. */
  gather(
    model: RunModel,
    scene: Scene,
    community: number | null,
    hidden: ReadonlySet<number>,
  ): void {
    this.list = [];
    this.merged.clear();
    const merge = scene.grouping !== null && !model.aggregated;
    for (const edge of model.edges.list) {
      if (community !== null && edge.community !== community) continue;
      const from = scene.indexOf(edge.from);
      const to = scene.indexOf(edge.to);
      if (from < 0 || to < 0 || from === to) continue;
      const link = shown(edge, from, to, hidden);
      if (!link) continue;
      if (model.countsDeliveries) link.last = edge.delivered.last;
      if (merge) this.merge(link, scene.count);
      else this.list.push(link);
    }
  }

  private merge(link: Link, count: number): void {
    const key = link.from * count + link.to;
    const known = this.merged.get(key);
    if (!known) {
      this.merged.set(key, link);
      this.list.push(link);
      return;
    }
    if (link.count > known.count) known.kind = link.kind;
    known.edges.push(...link.edges);
    known.count += link.count;
    known.bytes += link.bytes;
    known.last = Math.max(known.last, link.last);
  }

  /** Returns up to `max` of the most recent links, oldest first, followed by all links that touch `focus`. */
  latest(now: number, max: number, focus: number): Link[] {
    const steps = this.list.map((link) => step(now - link.last));
    const counts = new Uint32Array(STEPS);
    for (const s of steps) counts[s] = (counts[s] ?? 0) + 1;
    const ends = new Uint32Array(STEPS);
    let room = max;
    for (let s = 0; s < STEPS; s++) {
      ends[s] = Math.min(room, counts[s] ?? 0);
      room -= ends[s] ?? 0;
    }
    // Oldest first, so that recent links are drawn on top.
    const out: Link[][] = Array.from({ length: STEPS }, () => []);
    const near: Link[] = [];
    for (const [i, link] of this.list.entries()) {
      const at = out[steps[i] ?? 0];
      if (touches(link, focus)) near.push(link);
      else if (at && at.length < (ends[steps[i] ?? 0] ?? 0)) at.push(link);
    }
    return [...out.reverse().flat(), ...near];
  }
}

/** Returns the age bucket of a link. Buckets are narrower for recently used links. */
function step(age_s: number): number {
  const share = 1 - 2 ** -Math.max(0, age_s);
  return Math.min(STEPS - 1, Math.floor(share * STEPS));
}

function shown(edge: Edge, from: number, to: number, hidden: ReadonlySet<number>): Link | null {
  let [count, bytes, most, kind] = [0, 0, -1, -1];
  for (const cell of edge.kinds) {
    if (hidden.has(cell.kind)) continue;
    count += cell.count;
    bytes += cell.bytes;
    if (cell.count > most) {
      most = cell.count;
      kind = cell.kind;
    }
  }
  return kind < 0 ? null : { from, to, edges: [edge], count, bytes, kind, last: edge.last };
}

export function touches(link: Link, index: number): boolean {
  return index >= 0 && (link.from === index || link.to === index);
}

/** Returns a link's opacity, which halves with each second of run time since its last message. */
export function opacity(age_s: number): number {
  if (age_s >= FADED_S) return OPACITY_MIN;
  return OPACITY_MIN + (OPACITY_MAX - OPACITY_MIN) * 2 ** -Math.max(0, age_s);
}

/** Number of bytes that count as one message when link width is based on bytes. */
const BYTES_PER_MESSAGE = 128;

/** Returns the width at the sender's end in pixels, logarithmic in the message or byte count. */
export function width(link: { count: number; bytes: number }, by: Measure): number {
  return 0.8 + 0.55 * Math.log2(1 + (by === "count" ? link.count : link.bytes / BYTES_PER_MESSAGE));
}

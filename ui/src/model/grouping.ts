// Groups peers by community, site, side of a partition or connected component.

import type { Edges } from "./edges";
import { partitionAt, sidesOf } from "./partition";
import type { RunModel } from "./run";
import { sitesOf } from "./sites";

export const COLLAPSES = ["none", "community", "place", "side", "connected"] as const;
/** The attribute by which peers are grouped into a single disc. */
export type Collapse = (typeof COLLAPSES)[number];

export interface Grouping {
  /** The group of each peer, indexed by peer number, or -1 for none. */
  of: Int32Array;
  names: string[];
  counts: number[];
}

export const sideName = (side: number) => `Side ${String.fromCharCode(65 + (side % 26))}`;

/** Returns the groupings that are currently available for a run. */
export function collapses(model: RunModel): Collapse[] {
  const out: Collapse[] = ["none"];
  if (model.aggregated) return out;
  if (model.communities.length > 1) out.push("community");
  if (sitesOf(model.run.plan)) out.push("place");
  if (partitionAt(model.run.plan, model.now)) out.push("side");
  out.push("connected");
  return out;
}

/** Groups a run's peers by an attribute. Returns null if the run has no such groups. */
export function grouping(model: RunModel, by: Collapse): Grouping | null {
  const { size } = model.peers;
  if (by === "none") return null;
  if (by === "connected") return connected(model.edges, size);
  const of = new Int32Array(size + 1).fill(-1);
  if (by === "community") {
    for (let peer = 1; peer <= size; peer++) of[peer] = model.peers.communities(peer)[0] ?? -1;
    return counted(of, model.communities);
  }
  if (by === "place") {
    const sites = sitesOf(model.run.plan);
    if (!sites) return null;
    for (let peer = 1; peer <= size; peer++) of[peer] = (peer - 1) % sites.names.length;
    return counted(of, sites.names);
  }
  const groups = by === "side" ? partitionAt(model.run.plan, model.now) : null;
  const sides = groups && sidesOf(groups, size);
  if (!sides) return null;
  of.set(sides.of);
  return counted(
    of,
    sides.counts.map((_, side) => sideName(side)),
  );
}

function counted(of: Int32Array, names: readonly string[]): Grouping {
  const counts = names.map(() => 0);
  for (let peer = 1; peer < of.length; peer++) {
    const group = of[peer] ?? -1;
    if (group >= 0) counts[group] = (counts[group] ?? 0) + 1;
  }
  return { of, names: [...names], counts };
}

/** Finds the weakly connected components with union-find. Links that lost all their messages are ignored. */
export function connected(edges: Edges, size: number): Grouping {
  const root = Int32Array.from({ length: size + 1 }, (_, peer) => peer);
  const find = (peer: number): number => {
    let at = peer;
    while (root[at] !== at) {
      root[at] = root[root[at] ?? 0] ?? 0;
      at = root[at] ?? 0;
    }
    return at;
  };
  for (const { from, to, count, lost } of edges.list)
    if (from <= size && to <= size && count > lost) {
      const [a, b] = [find(from), find(to)];
      // The lowest peer number is the root, so that a component keeps its position as it grows.
      if (a < b) root[b] = a;
      else root[a] = b;
    }
  const of = new Int32Array(size + 1).fill(-1);
  const names: string[] = [];
  for (let peer = 1; peer <= size; peer++) {
    const representative = find(peer);
    if (representative === peer) of[peer] = names.push(`Component of peer ${peer}`) - 1;
    else of[peer] = of[representative] ?? -1;
  }
  return counted(of, names);
}

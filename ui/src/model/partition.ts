// Derives each peer's side of the active partition from the run's plan.

import { type Fault, type Peers, secondsOf, type Timed } from "../api/faults";

export interface Sides {
  /** Each peer's partition side, by peer number. Peers that no group lists form the last side. */
  of: Int16Array;
  /** Number of peers on each side. The last side is omitted if it is empty. */
  counts: number[];
}

/** Returns the groups of the partition that is active at `t` seconds, or null. */
export function partitionAt(plan: unknown, t: number): Peers[] | null {
  const faults = (plan as { faults?: Timed[] } | null)?.faults ?? [];
  let groups: Peers[] | null = null;
  const past = faults.filter((timed) => secondsOf(timed.at) <= t);
  for (const { fault } of past.sort((a, b) => secondsOf(a.at) - secondsOf(b.at)))
    groups = after(groups, fault);
  return groups;
}

function after(groups: Peers[] | null, fault: Fault): Peers[] | null {
  if (fault === "heal") return null;
  return typeof fault !== "string" && "partition" in fault ? fault.partition.groups : groups;
}

/** Assigns peers to sides. Returns null if a group is random and the lab did not list its peers. */
export function sidesOf(groups: readonly Peers[], peers: number): Sides | null {
  const of = new Int16Array(peers + 1).fill(-1);
  for (const [side, group] of groups.entries()) {
    const numbers = resolve(group, peers);
    if (!numbers) return null;
    // A peer in several groups belongs to the first of them.
    for (const peer of numbers) if (of[peer] === -1) of[peer] = side;
  }
  const counts = new Array<number>(groups.length + 1).fill(0);
  for (let peer = 1; peer <= peers; peer++) {
    if (of[peer] === -1) of[peer] = groups.length;
    const side = of[peer] ?? 0;
    counts[side] = (counts[side] ?? 0) + 1;
  }
  if (counts.at(-1) === 0) counts.pop();
  return { of, counts };
}

/** Mirrors the lab's `Peers::resolve`. Returns null for a random selector if the lab did not list its peers. */
export function resolve(group: Peers, peers: number): number[] | null {
  const span = (from: number, to: number) =>
    Array.from({ length: Math.max(0, to - from + 1) }, (_, i) => from + i);
  if (group === "all") return span(1, peers);
  if ("numbers" in group) return group.numbers.filter((p) => p >= 1 && p <= peers);
  if ("random" in group) return group.random.peers ?? null;
  const boundary = (share: number) => Math.round(Math.min(1, Math.max(0, share)) * peers);
  return span(boundary(group.share.from) + 1, boundary(group.share.to));
}

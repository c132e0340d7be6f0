// Builds the faults that change one part of the network, and leave its other faults as they are.

import { type Fault, type Peers, secondsOf, type Timed } from "../api/faults";
import { resolve } from "./partition";

type LinkFault = Extract<
  Exclude<Fault, string>,
  { partition: unknown } | { cut: unknown } | { link: unknown }
>;

/** Returns the partition, cuts and link conditions in force at `t` seconds, after `pending` faults. */
export function activeLinkFaults(plan: Timed[], t: number, pending: Fault[]): LinkFault[] {
  const past = plan.filter((timed) => secondsOf(timed.at) <= t);
  past.sort((a, b) => secondsOf(a.at) - secondsOf(b.at));
  let active: LinkFault[] = [];
  for (const fault of [...past.map((timed) => timed.fault), ...pending]) {
    if (fault === "heal") active = [];
    if (typeof fault === "string") continue;
    if ("partition" in fault) active = [...active.filter((old) => !("partition" in old)), fault];
    if ("cut" in fault || "link" in fault) active.push(fault);
  }
  return active;
}

/** Removes the peers that the lab lists beside a random selector, which are not part of a fault. */
function selector(of: Peers): Peers {
  if (of === "all" || !("random" in of)) return of;
  return { random: { count: of.random.count, draw: of.random.draw } };
}

function groupsOf(active: LinkFault[]): Peers[] {
  return active.flatMap((fault) => ("partition" in fault ? fault.partition.groups : []));
}

/** Returns the partition that also separates `peers`. A peer in several groups belongs to the first. */
export function isolation(active: LinkFault[], peers: number[]): Fault {
  const groups: Peers[] = [{ numbers: peers }];
  for (const group of groupsOf(active)) {
    if (group === "all" || !("numbers" in group)) groups.push(selector(group));
    else {
      const numbers = group.numbers.filter((peer) => !peers.includes(peer));
      if (numbers.length > 0) groups.push({ numbers });
    }
  }
  return { partition: { groups } };
}

/** Returns whether a partition separates the ends of a link. */
export function areApart(active: LinkFault[], [a, b]: [number, number], size: number): boolean {
  const groups = groupsOf(active).map((group) => resolve(group, size) ?? []);
  const sideOf = (peer: number) => groups.findIndex((group) => group.includes(peer));
  return sideOf(a) !== sideOf(b);
}

/** A cut in one direction: its senders and its receivers. */
type Cut = [from: number[], to: number[]];

function withoutLink([from, to]: Cut, [a, b]: [number, number]): Cut[] {
  if (!from.includes(a) || !to.includes(b)) return [[from, to]];
  const rest: Cut[] = [
    [from.filter((peer) => peer !== a), to],
    [[a], to.filter((peer) => peer !== b)],
  ];
  return rest.filter(([senders, receivers]) => senders.length > 0 && receivers.length > 0);
}

/**
 * Returns the faults that end the cuts of directed `links`, or none if they are not cut. Only a heal
 * ends a cut, so all other faults follow it again.
 */
export function uncutting(active: LinkFault[], links: [number, number][], size: number): Fault[] {
  const kept: Fault[] = ["heal"];
  let cuts: Cut[] = [];
  for (const fault of active) {
    if ("partition" in fault)
      kept.push({ partition: { groups: fault.partition.groups.map(selector) } });
    else if ("link" in fault) {
      const { from, to, conditions } = fault.link;
      kept.push({ link: { from: selector(from), to: selector(to), conditions } });
    } else {
      const [from, to] = [resolve(fault.cut.from, size) ?? [], resolve(fault.cut.to, size) ?? []];
      cuts.push([from, to]);
      if (fault.cut.both) cuts.push([to, from]);
    }
  }
  const isCut = links.some(([a, b]) =>
    cuts.some(([from, to]) => from.includes(a) && to.includes(b)),
  );
  if (!isCut) return [];
  for (const link of links) cuts = cuts.flatMap((cut) => withoutLink(cut, link));
  for (const [from, to] of cuts)
    kept.push({ cut: { from: { numbers: from }, to: { numbers: to }, both: false } });
  return kept;
}

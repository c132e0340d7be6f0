// Derives the active network faults from a run's plan. The rules match the simulator and the real link layer.

import type { Conditions, Fault, Peers, Timed } from "../api/faults";
import { secondsOf } from "../api/faults";
import { resolve, type Sides, sidesOf } from "./partition";

export type PeerPredicate = (peer: number) => boolean;

/** The active network faults. */
export interface NetworkState {
  /** The sides of the active network partition, or null if there is none. */
  sides: Sides | null;
  /** Directed links that drop all messages. */
  cuts: { from: PeerPredicate; to: PeerPredicate }[];
  /** Per-link conditions, where null restores the defaults. The last matching entry wins. */
  links: { from: PeerPredicate; to: PeerPredicate; conditions: Conditions | null }[];
  /** The default link conditions, or null if the plan does not specify them. */
  everywhere: Conditions | null;
  /** Whether a fault has changed `everywhere` from its initial value. */
  isChanged: boolean;
}

/** The state of one direction of a link. */
export interface LinkState {
  /** Whether a partition separates the link's endpoints. */
  apart: boolean;
  cut: boolean;
  /** Conditions set for this specific link, if any. */
  own: Conditions | null;
}

const NO_FAULTS: NetworkState = {
  sides: null,
  cuts: [],
  links: [],
  everywhere: null,
  isChanged: false,
};

/** Converts a peer selector to a predicate. `size` is the number of peers in the run. */
export function predicateOf(peers: Peers, size: number): PeerPredicate {
  if (peers === "all") return () => true;
  const numbers = new Set(resolve(peers, size) ?? []);
  return (peer) => numbers.has(peer);
}

function applyFault(networkState: NetworkState, fault: Fault, size: number): NetworkState {
  if (fault === "heal") return { ...networkState, sides: null, cuts: [], links: [] };
  if (typeof fault === "string") return networkState;
  if ("partition" in fault)
    return { ...networkState, sides: size > 0 ? sidesOf(fault.partition.groups, size) : null };
  if ("conditions" in fault)
    return { ...networkState, everywhere: fault.conditions, isChanged: true };
  if ("cut" in fault) {
    const [from, to] = [predicateOf(fault.cut.from, size), predicateOf(fault.cut.to, size)];
    const back = fault.cut.both ? [{ from: to, to: from }] : [];
    return { ...networkState, cuts: [...networkState.cuts, { from, to }, ...back] };
  }
  if ("link" in fault) {
    const [from, to] = [predicateOf(fault.link.from, size), predicateOf(fault.link.to, size)];
    const link = { from, to, conditions: fault.link.conditions };
    return { ...networkState, links: [...networkState.links, link] };
  }
  return networkState;
}

export function linkStateOf(networkState: NetworkState, from: number, to: number): LinkState {
  const { sides, cuts, links } = networkState;
  const on = (link: { from: PeerPredicate; to: PeerPredicate }) => link.from(from) && link.to(to);
  return {
    apart: sides !== null && sides.of[from] !== sides.of[to],
    cut: cuts.some(on),
    own: links.findLast(on)?.conditions ?? null,
  };
}

/** Caches the network state at the cursor. */
export class NetworkHistory {
  networkState = NO_FAULTS;
  private plan: unknown;
  private size = -1;
  private faults: Timed[] = [];
  /** Number of faults at or before the cursor. */
  private past = -1;

  /**
   * Moves to time `t`, and returns whether the network state changed. `size` is the number of
   * peers, or 0 to skip assigning peers to partition sides.
   */
  seek(plan: unknown, t: number, size: number): boolean {
    if (plan !== this.plan || size !== this.size) {
      const faults = (plan as { faults?: Timed[] } | null | undefined)?.faults ?? [];
      // The sort is stable, so simultaneous faults keep their order in the plan.
      this.faults = [...faults].sort((a, b) => secondsOf(a.at) - secondsOf(b.at));
      [this.plan, this.size, this.past] = [plan, size, -1];
    }
    const next = this.faults.findIndex((timed) => secondsOf(timed.at) > t);
    const past = next < 0 ? this.faults.length : next;
    if (past === this.past) return false;
    this.past = past;
    const network = (plan as { network?: { conditions?: Conditions } } | null | undefined)?.network;
    this.networkState = { ...NO_FAULTS, everywhere: network?.conditions ?? null };
    for (const { fault } of this.faults.slice(0, past))
      this.networkState = applyFault(this.networkState, fault, size);
    return true;
  }
}

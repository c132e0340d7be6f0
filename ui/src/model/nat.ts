// Derives NAT types and reachability from a run's plan, by the same rules as the simulator.

import type { Timed } from "../api/faults";
import { secondsOf } from "../api/faults";
import { type PeerPredicate, predicateOf } from "./network-state";
import type { RunModel } from "./run";

export const PUBLIC = "public";

interface NatFault {
  t: number;
  has: PeerPredicate;
  kind: string;
}

/** Caches each plan's NAT faults in time order, as every caption needs them on every frame. */
const cache = new WeakMap<Timed[], NatFault[]>();

function natFaults({ run }: RunModel): NatFault[] {
  const faults = (run.plan as { faults?: Timed[] } | null | undefined)?.faults ?? [];
  const known = cache.get(faults);
  if (known) return known;
  const nats = faults.flatMap(({ at, fault }) => {
    if (typeof fault === "string" || !("nat" in fault)) return [];
    const { peers, kind } = fault.nat;
    return { t: secondsOf(at), has: predicateOf(peers, run.peers), kind: kind.replace("_", "-") };
  });
  nats.sort((a, b) => a.t - b.t);
  cache.set(faults, nats);
  return nats;
}

/** Returns whether the run has a NAT at any time. */
export function hasNats(model: RunModel): boolean {
  return natFaults(model).length > 0;
}

/** Returns a peer's NAT type at the cursor. */
export function natOf(model: RunModel, peer: number): string {
  return natFaults(model).findLast(({ t, has }) => t <= model.now && has(peer))?.kind ?? PUBLIC;
}

/** Formats a peer's NAT type: "symmetric NAT". Empty if the run has no NATs. */
export function natLabel(model: RunModel, peer: number): string {
  if (!hasNats(model)) return "";
  const kind = natOf(model, peer);
  return kind === PUBLIC ? kind : `${kind} NAT`;
}

/** The conditions under which a receiver's NAT lets a message through. */
export const Reach = {
  Always: "always",
  AfterAnySend: "after it contacts any peer",
  AfterPuncture: "after it contacts the sender",
  Never: "never",
} as const;

/** Returns the condition under which a peer behind NAT type `from` can reach one behind `to`. */
export function reachOf(from: string, to: string): (typeof Reach)[keyof typeof Reach] {
  if (to === PUBLIC) return Reach.Always;
  if (to === "full-cone") return Reach.AfterAnySend;
  // A symmetric NAT uses a new port per destination, which a port-filtering NAT then blocks.
  const filtersByPort = (kind: string) => kind === "port-restricted" || kind === "symmetric";
  const ends = [from, to];
  return ends.includes("symmetric") && ends.every(filtersByPort)
    ? Reach.Never
    : Reach.AfterPuncture;
}

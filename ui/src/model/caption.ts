// The text beside a peer: its name or site, and its role, or else its targets.

import { Status, statusWord } from "./peers";
import { siteName } from "./places";
import type { Bench } from "./run";

/** Returns whether a peer's label is a name rather than a number. */
export function isName(label: string): boolean {
  return !/^\d+$/.test(label);
}

/** Whether a peer has crashed or shut down. What it published before no longer holds. */
export function isDown(bench: Bench, peer: number): boolean {
  const status = bench.statusOf(peer);
  return status === Status.Crashed || status === Status.Stopped;
}

/** "leader, term 3"; empty for a peer that has published no role, or is down. */
export function roleWords(bench: Bench, peer: number): string {
  const role = isDown(bench, peer) ? undefined : bench.published.roles.get(peer);
  return [role?.name, role?.detail].filter(Boolean).join(", ");
}

export function captionOf(bench: Bench, peer: number): string {
  const label = bench.peers.label(peer);
  const role = roleWords(bench, peer);
  const name = isName(label) ? label : role && siteName(bench.run.plan, peer);
  const targets = bench.peers
    .targets(peer)
    .filter(([, , goal]) => goal > 0)
    .map(([target, current, goal]) => `${bench.targets[target] ?? ""}: ${current}/${goal}`);
  const hasCrashed = bench.statusOf(peer) === Status.Crashed;
  const state = hasCrashed ? [statusWord(Status.Crashed)] : role ? [role] : targets;
  return [name, ...state].filter(Boolean).join(", ");
}

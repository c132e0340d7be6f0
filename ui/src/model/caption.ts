// Builds a peer's caption: its name or site, then its NAT type and role. A peer with neither a NAT
// type nor a role shows its progress instead.

import { hasNats, natOf } from "./nat";
import { Status, statusLabel } from "./peers";
import type { RunModel } from "./run";
import { siteName } from "./sites";

/** Returns whether a peer's label is a name rather than a number. */
export function isName(label: string): boolean {
  return !/^\d+$/.test(label);
}

/** Returns whether a peer has crashed or shut down, which makes its published data stale. */
export function isDown(model: RunModel, peer: number): boolean {
  const status = model.statusOf(peer);
  return status === Status.Crashed || status === Status.Stopped;
}

/** Formats a peer's role: "leader, term 3". Empty if the peer is down or has published no role. */
export function roleLabel(model: RunModel, peer: number): string {
  const role = isDown(model, peer) ? undefined : model.published.roles.get(peer);
  return [role?.name, role?.detail].filter(Boolean).join(", ");
}

export function captionOf(model: RunModel, peer: number): string {
  const label = model.peers.label(peer);
  const role = roleLabel(model, peer);
  const name = isName(label) ? label : role && siteName(model.run.plan, peer);
  const targets = model.peers
    .targets(peer)
    .filter(([, , goal]) => goal > 0)
    .map(([target, current, goal]) => `${model.targets[target] ?? ""}: ${current}/${goal}`);
  const hasCrashed = model.statusOf(peer) === Status.Crashed;
  const nat = hasNats(model) ? natOf(model, peer) : "";
  const state = hasCrashed ? [statusLabel(Status.Crashed)] : role || nat ? [role] : targets;
  return [name, nat, ...state].filter(Boolean).join(", ");
}

// Gives each message kind and role the same colour in every run of a protocol. The order in which
// they appear differs between runs, so the browser remembers the first one.

import type { Bench } from "../model/run";
import { recall, remember } from "./preferences";

const NAMES_MAX = 64;
const known = new Map<string, string[]>();

function slotOf(sort: string, bench: Bench, name: string): number {
  const key = `rumormill-${sort}:${bench.communities[0] ?? ""}`;
  const names = known.get(key) ?? recall(key)?.split("\n") ?? [];
  known.set(key, names);
  if (!names.includes(name) && names.length < NAMES_MAX) {
    names.push(name);
    remember(key, names.join("\n"));
  }
  return names.includes(name) ? names.indexOf(name) : NAMES_MAX;
}

/** Returns the palette slot of each of the run's message kinds. */
export function kindSlots(bench: Bench): number[] {
  return bench.kinds.map((name) => slotOf("kinds", bench, name));
}

/** Returns the palette slot of each role that a peer currently has. */
export function roleSlots(bench: Bench): [role: string, slot: number][] {
  const names = new Set([...bench.published.roles.values()].map((role) => role.name));
  names.delete("");
  return [...names].map((name) => [name, slotOf("roles", bench, name)]);
}

/** Returns the palette slot of a matrix value. */
export function matrixSlot(bench: Bench, value: string): number {
  return slotOf("values", bench, value);
}

/** Returns the run's message kinds, indexed by palette slot. */
export function kindsBySlot(bench: Bench): string[] {
  const names: string[] = [];
  for (const name of bench.kinds) names[slotOf("kinds", bench, name)] = name;
  return names;
}

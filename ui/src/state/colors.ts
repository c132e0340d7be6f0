// Keeps the colours of message kinds and roles stable across a protocol's runs. Their order of
// appearance varies between runs, so the first order seen is saved in the browser.

import type { RunModel } from "../model/run";
import { loadPreference, savePreference } from "./preferences";

const NAMES_MAX = 64;
const known = new Map<string, string[]>();

/** Palette indices for status names that have a conventional colour: green, amber, red or grey. */
const STATUS_SLOTS = new Map(
  Object.entries({
    alive: 2,
    up: 2,
    suspect: 1,
    suspected: 1,
    failed: 5,
    dead: 5,
    down: 5,
    left: NAMES_MAX,
  }),
);
/** Palette indices whose colours cannot be mistaken for a status. */
const NEUTRAL_SLOTS = [0, 3, 4, 7, 8, 10];

const statusSlot = (name: string) => STATUS_SLOTS.get(name.toLowerCase());

function slotOf(sort: string, model: RunModel, name: string): number {
  const key = `rumormill-${sort}:${model.communities[0] ?? ""}`;
  const names = known.get(key) ?? loadPreference(key)?.split("\n") ?? [];
  known.set(key, names);
  if (!names.includes(name) && names.length < NAMES_MAX) {
    names.push(name);
    savePreference(key, names.join("\n"));
  }
  const neutral = sort === "kinds" ? names : names.filter((it) => statusSlot(it) === undefined);
  if (neutral.length < names.length)
    return statusSlot(name) ?? NEUTRAL_SLOTS[neutral.indexOf(name)] ?? NAMES_MAX;
  return names.includes(name) ? names.indexOf(name) : NAMES_MAX;
}

/** Returns the palette index of each of the run's message kinds. */
export function kindSlots(model: RunModel): number[] {
  return model.kinds.map((name) => slotOf("kinds", model, name));
}

/** Returns the palette index of every role that is currently held by some peer. */
export function roleSlots(model: RunModel): [role: string, slot: number][] {
  const names = new Set([...model.published.roles.values()].map((role) => role.name));
  names.delete("");
  return [...names].map((name) => [name, slotOf("roles", model, name)]);
}

/** Returns the palette index of a value in a published peer-by-peer matrix. */
export function matrixSlot(model: RunModel, value: string): number {
  return slotOf("values", model, value);
}

/** Returns the run's message kinds, each at its palette index. */
export function kindsBySlot(model: RunModel): string[] {
  const names: string[] = [];
  for (const name of model.kinds) names[slotOf("kinds", model, name)] = name;
  return names;
}

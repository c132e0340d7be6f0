// Recognizes a run of simulated hosts, and calls its peers by their names.

import { isName } from "./caption";
import type { RunModel } from "./run";

/** Matches "peer 3" and "peers 1, 2 and 3", but not the count in "and 4 more". */
const PEERS = /\b(?:[Pp]eer (\d+)|[Pp]eers (\d+(?:(?:, | and )\d+\b(?! more))*))\b/g;

/** Matches the start of a user's or a program's own words: a request, a value, a quotation or further lines. */
const VERBATIM = / asked: | request: | is now |["`\n]|$/;

const known = new WeakMap<object, boolean>();

/** Returns whether the peers are simulated hosts. Only their plans have a model of file systems. */
export function hasHosts(model: RunModel): boolean {
  const faults = (model.run.plan as { faults?: { fault: unknown }[] } | undefined)?.faults;
  if (!faults) return false;
  // A plan can have thousands of requests, and every row of a list asks.
  const found = known.get(faults) ?? faults.some(({ fault }) => "file_system" in Object(fault));
  known.set(faults, found);
  return found;
}

/** Returns whether a note is about a service's health or tests. Its text is a sentence that names the service. */
export function isHealthNote({ kind, name }: { kind: string; name: string }): boolean {
  return kind === "note" && (name === "health" || name === "tests");
}

/** Returns a host's name, or for any other peer a text such as "peer 3". */
export function peerName(model: RunModel, peer: number, noun = "peer"): string {
  const label = model.peers.label(peer);
  return hasHosts(model) && isName(label) ? label : `${noun} ${label}`;
}

/** Replaces "peer 3" and "peers 1, 2" with hosts' names in the text of a fault or a violation. */
export function withHostNames(model: RunModel | null, text: string): string {
  if (!model || !hasHosts(model)) return text;
  return withNames(text, (peer) => model.peers.label(peer));
}

export function withNames(text: string, nameOf: (peer: number) => string | undefined): string {
  const label = (peer: string) => nameOf(Number(peer)) ?? peer;
  const end = text.search(VERBATIM);
  const named = text.slice(0, end).replace(PEERS, (whole, one?: string, several?: string) => {
    const numbers = one ?? several ?? "";
    const areNamed = numbers.split(/\D+/).map(label).every(isName);
    return areNamed ? numbers.replace(/\d+/g, label) : whole;
  });
  return named + text.slice(end);
}

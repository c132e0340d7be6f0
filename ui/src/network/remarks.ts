// Helpers for runs that record a statechart network, including problems such as a lost broker or a wrong key.

import type { LogLine } from "../api/types";
import { isGap } from "../model/journal";
import type { Bench } from "../model/run";

/** Returns whether a run records a statechart network. Its communities are charts, and its peers have names. */
export function isNetwork({ mode, experiment }: { mode: string; experiment: string }): boolean {
  return mode === "reporter" && experiment === "snoop";
}

/** Returns the communities that get separate graphs. A network has none, because messages cross between charts. */
export function pictured({ run, communities }: Pick<Bench, "run" | "communities">): string[] {
  return isNetwork(run) ? [] : communities;
}

/** Returns the network's current problem, if any. A rejected message counts only while no peer has appeared. */
export function troubleOf(bench: Bench): string | null {
  if (!isNetwork(bench.run)) return null;
  const last = (...names: string[]) =>
    bench.journal.entries.findLast(
      (entry): entry is LogLine =>
        !isGap(entry) && entry.peer === 0 && entry.kind === "note" && names.includes(entry.name),
    );
  const heard = last("away", "here");
  if (heard?.name === "away") return heard.text;
  return (bench.size === 0 && last("refused")?.text) || null;
}

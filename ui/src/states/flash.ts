// Briefly highlights transitions as they occur. A transition is a simultaneous exit and entry by one peer.

import { useEffect, useRef, useState } from "preact/hooks";
import type { LogLine } from "../api/types";
import { isGap } from "../model/log-buffer";
import type { RunModel } from "../model/run";
import { cursor } from "../state/cursor";
import { watchRun } from "../state/open-run";

const LIT_MS = 700;
/** Maximum number of new events examined per update. */
const LINES_MAX = 400;

export function transitionKey(chart: string, from: string | null, to: string): string {
  return `${chart}\n${from ?? ""}\n${to}`;
}

/** Returns the keys of the transitions in a list of events. */
export function transitionsIn(lines: readonly LogLine[]): string[] {
  const left = new Map<string, string>();
  const found = new Set<string>();
  const keyOf = (line: LogLine) => `${line.peer} ${line.community} ${line.t}`;
  for (const line of lines) {
    if (line.kind === "exited") left.set(keyOf(line), line.name);
    if (line.kind === "entered")
      found.add(transitionKey(line.community, left.get(keyOf(line)) ?? null, line.name));
  }
  return [...found];
}

/** Returns the keys of the currently highlighted transitions. */
export function useFlashes(model: RunModel): ReadonlySet<string> {
  watchRun();
  const last = useRef<string | null>(null);
  const [lit, setLit] = useState<ReadonlySet<string>>(new Set());
  const fresh = transitionsIn(eventsSince(model, last.current));
  const newest = model.logBuffer.entries.at(-1);
  const at = cursor.value?.event ?? null;
  const id = (newest && !isGap(newest) ? newest.id : "") + (at?.id ?? "");
  useEffect(() => {
    const first = last.current === null;
    last.current = newest && !isGap(newest) ? newest.id : "";
    // Do not highlight transitions from before the view was opened.
    if (!first && fresh.length > 0) setLit(new Set(fresh));
  }, [id]);
  useEffect(() => {
    if (lit.size === 0) return undefined;
    const timer = setTimeout(() => setLit(new Set()), LIT_MS);
    return () => clearTimeout(timer);
  }, [lit]);
  return lit;
}

function eventsSince(model: RunModel, last: string | null): LogLine[] {
  const out: LogLine[] = [];
  const { entries } = model.logBuffer;
  for (let i = entries.length - 1; i >= 0 && out.length < LINES_MAX; i--) {
    const entry = entries[i];
    if (!entry || isGap(entry)) continue;
    if (entry.id === last) break;
    out.unshift(entry);
  }
  return out;
}

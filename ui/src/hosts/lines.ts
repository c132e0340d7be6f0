// Filters a host's log, and finds the cursor in it.

import type { OutputLine } from "../api/hosts";
import type { CursorRow } from "../api/types";

/** Returns the output that contains `text` in any case. Faults and violations stay, as its context. */
export function filtered(lines: readonly OutputLine[], text: string): readonly OutputLine[] {
  const wanted = text.toLowerCase();
  if (!wanted) return lines;
  return lines.filter((line) => line.kind !== "output" || line.text.toLowerCase().includes(wanted));
}

/** Returns the number of lines up to the cursor. */
export function countUpTo(lines: readonly OutputLine[], at: CursorRow | null): number {
  if (!at || at.live || at.n >= at.of) return lines.length;
  let [low, high] = [0, lines.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const line = lines[middle];
    if (line && hasHappened(line, at)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function hasHappened(line: OutputLine, { t, event }: CursorRow): boolean {
  if (line.t !== t) return line.t < t;
  if (event?.t !== t) return false;
  // Of simultaneous events, violations come last, and the others in the order of their ids.
  if (event.kind === "violated") return true;
  return line.kind !== "violation" && BigInt(line.event) <= BigInt(event.id);
}

/** Spells out the characters that are invisible or that reorder text, except for tabs. */
export function printable(text: string): string {
  const escaped = (letter: string) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(/(?!\t)[\p{Cc}\p{Bidi_Control}]/gu, escaped);
}

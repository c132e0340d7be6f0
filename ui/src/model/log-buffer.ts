// Buffer of the most recently received log events, with markers for gaps.

import type { LogLine } from "../api/types";

/** Number of events retained. Older ones can be fetched from the lab. */
export const LOG_BUFFER_MAX = 3000;

/** Placeholder for consecutive events that the lab skipped. `gap` is their count. */
export interface Gap {
  gap: number;
}

export type Entry = LogLine | Gap;

export function isGap(entry: Entry): entry is Gap {
  return "gap" in entry;
}

/** A bounded list of log events and gap markers, oldest first. */
export class LogBuffer {
  entries: Entry[] = [];
  private seen = new Set<string>();

  /** Appends a frame's events. If the lab skipped any events, inserts a gap marker first. */
  append(lines: readonly LogLine[], skipped: number): void {
    const fresh = lines.filter((line) => !this.seen.has(line.id));
    if (skipped > 0) this.skip(skipped);
    for (const line of fresh) {
      this.seen.add(line.id);
      this.entries.push(line);
    }
    const excess = this.entries.length - LOG_BUFFER_MAX;
    // Trim in batches, so that a busy run does not copy the list on every frame.
    if (excess > LOG_BUFFER_MAX / 4) {
      for (const gone of this.entries.splice(0, excess))
        if (!isGap(gone)) this.seen.delete(gone.id);
    }
  }

  private skip(count: number): void {
    const last = this.entries.at(-1);
    if (last && isGap(last)) last.gap += count;
    else this.entries.push({ gap: count });
  }
}

/** Returns whether an event matches the filter, by the same rule as in the lab. */
export function matches(
  line: LogLine,
  filter: { kind: string; text: string; peer: string },
): boolean {
  if (filter.kind && line.kind !== filter.kind) return false;
  if (filter.peer && String(line.peer) !== filter.peer && String(line.other) !== filter.peer)
    return false;
  if (!filter.text) return true;
  const wanted = filter.text.toLowerCase();
  return [line.text, line.name, line.kind, line.community].some((part) =>
    part.toLowerCase().includes(wanted),
  );
}

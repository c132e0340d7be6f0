// Groups, positions and describes the markers on the timeline.

import type { Mark, MarkKind } from "../api/recording";
import { isHealthNote, withHostNames } from "../model/hosts";
import type { RunModel } from "../model/run";
import { plural, quoted } from "../text/format";
import { describeViolation } from "../text/sentences";

/** Marker kinds in descending priority, used to order coincident markers. */
export const MARK_KINDS: readonly MarkKind[] = [
  "violated",
  "fault",
  "crash",
  "restart",
  "health",
  "target",
  "done",
  "note",
];

/** The singular and plural name of each marker kind. */
const MARK_LABELS: Record<MarkKind, [one: string, many: string]> = {
  violated: ["violation", "violations"],
  fault: ["fault", "faults"],
  crash: ["crash", "crashes"],
  restart: ["restart", "restarts"],
  health: ["change in health", "changes in health"],
  target: ["target met", "targets met"],
  done: ["peer done", "peers done"],
  note: ["note", "notes"],
};

/** Formats a count of additional markers: "2 more crashes". */
export function moreMarks(count: number, kind: MarkKind): string {
  const [one, many] = MARK_LABELS[kind];
  return plural(count, `more ${one}`, `more ${many}`);
}

/** Markers of one kind at nearly the same position. */
export interface MarkGroup {
  kind: MarkKind;
  /** Position on the timeline, from 0 to 1. */
  position: number;
  /** Horizontal offset in pixels that keeps this group from overlapping others. */
  aside: number;
  marks: Mark[];
}

/** Width of a marker in pixels. */
const MARK_WIDTH = 13;

/** Merges markers of the same kind that are less than `apart` pixels from each other. */
export function groupMarks(
  marks: readonly Mark[],
  end: number,
  wide: number,
  apart = MARK_WIDTH,
): MarkGroup[] {
  if (!(end > 0) || wide <= 0) return [];
  const groups: MarkGroup[] = [];
  const latest = new Map<MarkKind, MarkGroup>();
  for (const mark of [...marks].sort((a, b) => a.t - b.t)) {
    const position = Math.min(1, Math.max(0, mark.t / end));
    const kind = isHealthNote(mark) ? "health" : mark.kind;
    const before = latest.get(kind);
    if (before && (position - before.position) * wide < apart) {
      before.marks.push(mark);
      continue;
    }
    const group = { kind, position, aside: 0, marks: [mark] };
    latest.set(kind, group);
    groups.push(group);
  }
  return beside(groups, wide);
}

/** Shifts overlapping groups apart. Groups at the same position are ordered by priority. */
function beside(groups: MarkGroup[], wide: number): MarkGroup[] {
  const rank = (of: MarkGroup) => MARK_KINDS.indexOf(of.kind);
  const sorted = groups.sort((a, b) => a.position - b.position || rank(a) - rank(b));
  let end = -MARK_WIDTH;
  for (const group of sorted) {
    const at = group.position * wide;
    const to = Math.max(at, end + MARK_WIDTH);
    group.aside = to - at;
    end = to;
  }
  // Move groups that overflow the right edge back to the left.
  let least = wide + MARK_WIDTH;
  for (const group of sorted.reverse()) {
    const to = Math.min(group.position * wide + group.aside, least - MARK_WIDTH);
    group.aside = to - group.position * wide;
    least = to;
  }
  return sorted.reverse();
}

export function markSentence(mark: Mark, model: RunModel | null = null): string {
  const who = mark.peer > 0 ? withHostNames(model, `peer ${mark.peer}`) : "";
  const what = mark.text || mark.name;
  switch (mark.kind) {
    case "fault":
      return withHostNames(model, what) || "a fault";
    case "crash":
      return `${who || "peers"} crashed${mark.text ? `: ${mark.text}` : ""}`;
    case "restart":
      return `${who || "peers"} restarted${mark.text ? `: ${mark.text}` : ""}`;
    case "target":
      return `${who || "all peers"} met target ${quoted(mark.name)}`;
    case "done":
      return mark.text || (who ? `${who} is done` : "every peer is done");
    case "violated":
      return `${describeViolation(mark.name)}${who ? ` at ${who}` : ""}${mark.text ? `: ${withHostNames(model, mark.text)}` : ""}`;
    default:
      if (isHealthNote(mark)) return what;
      if (mark.name === "request") return withHostNames(model, what);
      return [who, what].filter(Boolean).join(": ") || "a note";
  }
}

// Formats events for the log.

import type { LogLine } from "../api/types";
import { isHealthNote, withHostNames } from "../model/hosts";
import type { RunModel } from "../model/run";
import { bytes, exact, startsWithName } from "../text/format";
import { formatDebugText } from "../text/values";

/** Returns an event's displayed kind. Requests are part of the fault plan, so the trace records them as faults. */
export function kindLabel({ kind, name }: Pick<LogLine, "kind" | "name">): string {
  return kind === "fault" && name === "request" ? "request" : kind;
}

export function textOf({ kind, name, text }: Pick<LogLine, "kind" | "name" | "text">): string {
  const fields = text.split("\t");
  if (kind !== "note") return formatDebugText(text);
  if (name === "invoked") return formatDebugText(fields[0] ?? "");
  if (name !== "log") return fields.filter(Boolean).map(formatDebugText).join(", ");
  const [, first, committed, ...runs] = fields;
  const entries = runs.map((run) => run.replace(" ", " × ")).join(", ");
  return `from ${first}: ${entries || "empty"}; committed ${committed}`;
}

/** Describes an event with the names of the run's peers. What a program has printed stays as it is. */
export function describeIn(model: RunModel, line: LogLine): string {
  const text = describe(line, (peer) => model.peers.label(peer));
  return line.kind === "fault" || line.kind === "violated" ? withHostNames(model, text) : text;
}

/** Returns the part of a log line after its time, peer and kind. */
export function describe(line: LogLine, label: (peer: number) => string = String): string {
  if (isHealthNote(line)) return line.text;
  const other = line.other ? label(line.other) : "";
  const size = line.bytes > 0 ? bytes(line.bytes) : "";
  // Omit text that only repeats the name.
  const parts = (...all: string[]) => [...new Set(all.filter(Boolean))].join(" · ");
  const message = line.name || "message";
  const text = textOf(line);
  const body = text === line.name ? "" : text;
  const named = (value: string) => (line.name ? `${line.name}: ${value}` : value);
  switch (line.kind) {
    case "sent":
      return parts(other ? `${message} to ${other}` : message, size, body);
    case "delivered":
      return parts(other ? `${message} from ${other}` : message, size, body);
    case "dropped":
      return parts(other ? `${message} to ${other}` : message, size, body);
    case "progress":
      return parts(named(`${exact(line.value)}/${exact(line.goal)}`), body);
    case "measured":
      return parts(named(exact(line.value)), other, body);
    case "related":
      return named(line.text || "none");
    case "joined":
      return parts(line.community, line.text);
    default:
      return startsWithName(text, line.name) || kindLabel(line) === line.name
        ? parts(text, other)
        : parts(line.name, other, text);
  }
}

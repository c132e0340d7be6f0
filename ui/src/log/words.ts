// What happened, in words, for one line of the log.

import type { LogLine } from "../api/types";
import { bytes, exact, startsWithName } from "../words/format";

/** The rest of a line behind its time, peer and kind. */
export function describe(line: LogLine, label: (peer: number) => string = String): string {
  const other = line.other ? label(line.other) : "";
  const size = line.bytes > 0 ? bytes(line.bytes) : "";
  // A text that only repeats the name says nothing more.
  const parts = (...all: string[]) => [...new Set(all.filter(Boolean))].join(" · ");
  const message = line.name || "message";
  const body = line.text === line.name ? "" : line.text;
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
      return startsWithName(line.text, line.name)
        ? parts(line.text, other)
        : parts(line.name, other, line.text);
  }
}

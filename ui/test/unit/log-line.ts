// Builds a log event for tests, filling in omitted fields with defaults.

import type { LogLine } from "../../src/api/types";

export function line(more: Partial<LogLine>): LogLine {
  return {
    ...{ id: "1", t: 0, peer: 1, community: "flood", kind: "note", other: null, name: "" },
    ...{ value: 0, goal: 0, bytes: 0, text: "", cause: null },
    ...more,
  };
}

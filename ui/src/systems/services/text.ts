// Text shared by all kinds of service.

import { span } from "../../text/format";
import type { ServiceKind } from "./api";

export function kindTitle(kind: ServiceKind): string {
  return kind === "store" ? "Store" : "Tracker";
}

/** Formats an age: "12 s ago". */
export function ago(ms: number): string {
  return ms < 1000 ? "just now" : `${formatSeconds(ms)} ago`;
}

/** Formats a duration in whole seconds: "12 s", "2 min 05 s". */
export function formatSeconds(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  return seconds < 100 ? `${seconds} s` : span(seconds);
}

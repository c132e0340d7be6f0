// Converts search box input into a query: an event (sent push peer 3 "some text"), a two-event pattern, or plain text.

import type { SearchQuery } from "../api/trace";

/** The event kinds of the trace. */
export const KINDS = [
  ...["started", "stopped", "crashed", "restarted", "joined", "sent", "delivered", "dropped"],
  ...["timer", "indicated", "progress", "entered", "exited", "note", "fault", "done", "violated"],
  ...["measured", "related"],
] as const;

export const EXAMPLES: readonly (readonly [search: string, finds: string])[] = [
  ["dropped", "all lost messages"],
  ["delivered peer 3", "messages delivered to peer 3"],
  ['related finger "3"', "peers that had peer 3 as a finger"],
  ['"cut"', "events whose text contains this word"],
  ["crashed then restarted within 5s on the same peer", "peers that restarted, and their downtime"],
  ["delivered push then sent push within 10ms", "pushes forwarded within 10 ms"],
  ["crashed not followed by restarted within 2s", "peers that stayed down for more than 2 s"],
];

export function isPattern(text: string): boolean {
  return /\bthen\b|\bnot followed by\b/.test(text.replace(/"[^"]*"/g, ""));
}

/** Builds a pattern query if the text looks like a pattern, and a plain text query otherwise. */
export function parseQuery(text: string): SearchQuery {
  const trimmed = text.trim();
  const [first = ""] = trimmed.split(/\s+/);
  const known = first.startsWith('"') || first === "peer" || isKind(first);
  return known || isPattern(trimmed) ? { pattern: trimmed } : { text: trimmed };
}

function isKind(word: string): boolean {
  return (KINDS as readonly string[]).includes(word);
}

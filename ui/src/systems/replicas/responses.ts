// Fetches the client requests up to the cursor, whether manual or planned, and their responses.

import { useEffect, useState } from "preact/hooks";
import { lab } from "../../api/client";
import type { LogLine } from "../../api/types";
import type { RunModel } from "../../model/run";
import { cursor, inPast } from "../../state/cursor";

const LINES = 12;
const DEBOUNCE_MS = 120;
/** Polling interval while the run is in progress. */
const POLL_INTERVAL_MS = 500;

/** Log filters that match requests and responses in the trace. */
const REQUESTS = { kind: "fault", text: " asked: " };
const RESPONSES = { kind: "indicated" };

/** Returns the most recent requests and responses, newest first. */
export function useResponses(model: RunModel): readonly LogLine[] {
  const [lines, setLines] = useState<readonly LogLine[]>([]);
  const run = model.run.id;
  const at = inPast.value ? cursor.value?.event : null;
  const isStatic = model.present.state === "ended" || inPast.value;
  useEffect(() => {
    const stop = new AbortController();
    const before = at ? { before: at.id } : {};
    const load = () =>
      Promise.all(
        [REQUESTS, RESPONSES].map((of) =>
          lab.log(run, { ...of, limit: LINES, ...before }, stop.signal),
        ),
      )
        .then((pages) => {
          // Add the event at the cursor, which the `before` filter excludes.
          const here = at && isRequestOrResponse(at) ? [at] : [];
          const all = [...pages.flatMap((page) => page.events), ...here];
          setLines(newestFirst(all).slice(0, LINES));
        })
        // Keep the previous data on failure; the page header reports connection errors.
        .catch(() => undefined);
    const first = setTimeout(() => void load(), isStatic ? DEBOUNCE_MS : 0);
    const timer = isStatic ? undefined : setInterval(load, POLL_INTERVAL_MS);
    return () => {
      stop.abort();
      clearTimeout(first);
      clearInterval(timer);
    };
  }, [run, isStatic, at?.id]);
  return lines;
}

export function isRequestOrResponse({ kind, text }: Pick<LogLine, "kind" | "text">): boolean {
  return kind === RESPONSES.kind || (kind === REQUESTS.kind && text.includes(REQUESTS.text));
}

/** Sorts newest first. At equal times, a response counts as newer than a request. */
export function newestFirst(lines: readonly LogLine[]): LogLine[] {
  const rank = ({ kind }: LogLine) => Number(kind === RESPONSES.kind);
  return [...lines].sort((a, b) => b.t - a.t || rank(b) - rank(a) || b.peer - a.peer);
}

/** Matches the enum wrappers, such as `Ok(...)`, that are stripped from a response's text. */
const WRAPPED = /^(?:Ok|Some|Kv|Ratings)\((.*)\)$/;

/** Extracts the result from a response, omitting its request id and session token. */
export function responseText({ text, name }: Pick<LogLine, "text" | "name">): string {
  let result = /\bresult: (.*?)(?:, token: .*| \}\]\))?$/.exec(text)?.[1] ?? (text || name);
  for (let inner = WRAPPED.exec(result); inner?.[1]; inner = WRAPPED.exec(result))
    result = inner[1];
  return result;
}

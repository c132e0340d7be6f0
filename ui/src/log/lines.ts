// Loads the log view's lines by merging live events with the lab's query results.

import { useEffect, useRef, useState } from "preact/hooks";
import { lab, sentenceOf } from "../api/client";
import type { LogLine } from "../api/types";
import { type Entry, isGap, matches } from "../model/log-buffer";
import type { RunModel } from "../model/run";

export interface Filter {
  kind: string;
  text: string;
  peer: string;
}

const PAGE = 200;
const DEBOUNCE_MS = 120;
/** Polling interval for a filtered log while the run is in progress. */
const POLL_INTERVAL_MS = 1000;

export interface Lines {
  entries: readonly Entry[];
  /** Number of lines prepended since the filter was set. */
  prepended: number;
  /** Whether older lines can be loaded. */
  more: boolean;
  error: string | null;
  older: () => void;
}

/** Returns whether no filter is set, in which case the log needs no polling. */
export function isEmpty(filter: Filter): boolean {
  return !filter.kind && !filter.text && !filter.peer;
}

/** Returns the lines that match a filter, updated while the run is in progress. */
export function useLines(model: RunModel, filter: Filter): Lines {
  const [found, setFound] = useState<{ events: LogLine[]; more: boolean }>({
    events: [],
    more: false,
  });
  const [error, setError] = useState<string | null>(null);
  const [prepended, setPrepended] = useState(0);
  const busy = useRef(false);
  const { id } = model.run;
  const ended = model.run.state === "ended";

  useEffect(() => {
    const stop = new AbortController();
    const load = async () => {
      try {
        const page = await lab.log(id, { ...filter, limit: PAGE }, stop.signal);
        setFound((now) => ({
          events: append(now.events, page.events),
          more: now.events.length ? now.more : page.more,
        }));
        setError(null);
      } catch (why) {
        if (!stop.signal.aborted) setError(sentenceOf(why));
      }
    };
    setFound({ events: [], more: false });
    setPrepended(0);
    const first = setTimeout(() => void load(), DEBOUNCE_MS);
    const poller =
      ended || isEmpty(filter) ? undefined : setInterval(() => void load(), POLL_INTERVAL_MS);
    return () => {
      stop.abort();
      clearTimeout(first);
      clearInterval(poller);
    };
  }, [id, filter.kind, filter.text, filter.peer, ended]);

  const entries = isEmpty(filter)
    ? join(found.events, model.logBuffer.entries)
    : join(
        found.events,
        model.logBuffer.entries.filter((e) => !isGap(e) && matches(e, filter)),
      );

  const older = () => {
    const first = entries.find((e): e is LogLine => !isGap(e));
    if (busy.current || !found.more || !first) return;
    busy.current = true;
    lab
      .log(id, { ...filter, before: first.id, limit: PAGE })
      .then((page) => {
        const known = new Set(found.events.map((e) => e.id));
        const fresh = page.events.filter((e) => !known.has(e.id));
        setFound((now) => ({
          events: [...fresh, ...now.events],
          more: page.more && fresh.length > 0,
        }));
        setPrepended((n) => n + fresh.length);
      })
      .catch((why: unknown) => setError(sentenceOf(why)))
      .finally(() => {
        busy.current = false;
      });
  };
  return { entries, prepended, more: found.more, error, older };
}

/** Appends the newest page, skipping events that are already known. */
export function append(known: LogLine[], page: LogLine[]): LogLine[] {
  if (known.length === 0) return page;
  const ids = new Set(known.map((e) => e.id));
  const fresh = page.filter((e) => !ids.has(e.id));
  return fresh.length === 0 ? known : [...known, ...fresh];
}

/** Appends newer live events to the lab's query results. */
export function join(found: readonly LogLine[], live: readonly Entry[]): readonly Entry[] {
  if (found.length === 0) return live;
  const ids = new Set(found.map((e) => e.id));
  let from = 0;
  // Find the last event that both lists contain. The live events after it are new.
  for (let i = live.length - 1; i >= 0; i--) {
    const entry = live[i];
    if (entry && !isGap(entry) && ids.has(entry.id)) {
      from = i + 1;
      break;
    }
  }
  const last = found.at(-1);
  const tail = live
    .slice(from)
    .filter((e) => isGap(e) || (!ids.has(e.id) && (!last || e.t >= last.t)));
  return [...found, ...tail];
}

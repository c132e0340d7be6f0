// Loads the causal past and future of the selected event and of the hovered event.

import { useEffect, useRef, useState } from "preact/hooks";
import { sentenceOf } from "../api/client";
import { recording } from "../api/recording";
import type { LogLine, Run } from "../api/types";
import { type Cones, conesOf, unknownFrontier } from "./cones";
import type { Scene } from "./scene";

/** Hover delay before an event's cones are requested. */
const HOVER_DELAY_MS = 110;
/** Polling interval for the selected event's cones while the run is in progress. */
const POLL_INTERVAL_MS = 2000;
const CACHE_MAX = 48;

export interface EventCones {
  event: LogLine;
  cones: Cones;
}

/** The causal cones of the selected and hovered events, or the error from loading them. */
export interface Highlights {
  selected: EventCones | null;
  hovered: EventCones | null;
  error: string | null;
}

export function useCones(
  run: Pick<Run, "id" | "state">,
  event: string | null,
  hover: string | null,
): Highlights {
  const { id: runId } = run;
  const ended = run.state === "ended";
  const cache = useRef(new Map<string, EventCones>());
  const [, rerender] = useState(0);
  const [error, setError] = useState<string | null>(null);
  useEffect(() => {
    cache.current.clear();
  }, [runId, ended]);
  const load = (id: string, wait_ms: number) => {
    const stop = new AbortController();
    const timer = setTimeout(() => {
      recording
        .cone(runId, id, stop.signal)
        .then((answer) => {
          keep(cache.current, id, { event: answer.event, cones: conesOf(answer) });
          setError(null);
          rerender((n) => n + 1);
        })
        .catch((why: unknown) => {
          if (!stop.signal.aborted) setError(sentenceOf(why));
        });
    }, wait_ms);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  };
  useEffect(() => {
    setError(null);
    return event && !cache.current.has(event) ? load(event, 0) : undefined;
  }, [runId, ended, event]);
  useEffect(() => {
    if (!hover || hover === event || cache.current.has(hover)) return undefined;
    return load(hover, HOVER_DELAY_MS);
  }, [runId, hover]);
  // An event's causal future grows while the run is in progress.
  useEffect(() => {
    if (ended || !event) return undefined;
    let stop: (() => void) | undefined;
    const timer = setInterval(() => {
      stop?.();
      stop = load(event, 0);
    }, POLL_INTERVAL_MS);
    return () => {
      clearInterval(timer);
      stop?.();
    };
  }, [runId, ended, event]);
  return {
    selected: (event && cache.current.get(event)) || null,
    hovered: (hover && cache.current.get(hover)) || null,
    error,
  };
}

function keep(cache: Map<string, EventCones>, id: string, chosen: EventCones): void {
  cache.set(id, chosen);
  const oldest = cache.keys().next().value;
  if (cache.size > CACHE_MAX && oldest !== undefined) cache.delete(oldest);
}

/** Adds the times of the cones' frontier events that lie outside the loaded range. */
export function useFrontierTimes(
  run: string,
  cones: Cones | null,
  scene: Scene | null,
): Cones | null {
  const [times, setTimes] = useState<{ of: Cones | null; known: Map<string, number> }>({
    of: null,
    known: new Map(),
  });
  useEffect(() => {
    if (!cones || !scene) return undefined;
    const known = times.of === cones ? times.known : new Map<string, number>();
    const ids = unknownFrontier(cones, scene).filter((id) => !known.has(id));
    if (ids.length === 0) return undefined;
    const stop = new AbortController();
    recording
      .events(run, ids, stop.signal)
      .then((events) => {
        const more = new Map(known);
        for (const event of events) more.set(event.id, event.t);
        setTimes({ of: cones, known: more });
      })
      // Ignore errors: without these times, the cones are shaded up to the last visible event.
      .catch(() => undefined);
    return () => stop.abort();
  }, [run, cones, scene]);
  if (!cones || times.of !== cones) return cones;
  return { ...cones, times: new Map([...cones.times, ...times.known]) };
}

// Loads a run's notable events: faults, violations, and the times when peers were down or paused.

import { trace } from "../api/trace";
import type { LogLine } from "../api/types";
import type { Span } from "./geometry";

/** Maximum number of events loaded per kind. The diagram shows a notice if there are more. */
const LANDMARKS_MAX = 500;

export interface Landmarks {
  /** Fault events, in time order. */
  faults: readonly LogLine[];
  violated: readonly LogLine[];
  /** The intervals from each crash or stop to the next restart, by peer. */
  down: ReadonlyMap<number, readonly Span[]>;
  paused: ReadonlyMap<number, readonly Span[]>;
  /** Whether some events were omitted because of `LANDMARKS_MAX`. */
  more: boolean;
}

export const NO_LANDMARKS: Landmarks = {
  ...{ faults: [], violated: [], down: new Map(), paused: new Map(), more: false },
};

const KINDS = ["fault", "violated", "crashed", "stopped", "restarted"] as const;

export async function loadLandmarks(run: string, signal: AbortSignal): Promise<Landmarks> {
  const found = await Promise.all(
    KINDS.map((kind) => trace.search(run, { kind, limit: LANDMARKS_MAX }, signal)),
  );
  const [faults, violated, ...lifecycleEvents] = found.map((answer) => answer.events);
  return {
    faults: faults ?? [],
    violated: violated ?? [],
    down: downSpans(lifecycleEvents.flat()),
    paused: pausedSpans(faults ?? []),
    more: found.some((answer) => answer.more),
  };
}

/** Returns the events drawn as flags, in time order: violations, and faults except requests. */
export function flags({ faults, violated }: Landmarks): LogLine[] {
  return [...faults.filter(({ name }) => name !== "request"), ...violated].sort(inTime);
}

function inTime(a: LogLine, b: LogLine): number {
  return a.t - b.t || (BigInt(a.id) < BigInt(b.id) ? -1 : 1);
}

/** Returns the intervals from each crash or stop to the next restart, or to infinity if there is none. */
export function downSpans(lifecycleEvents: readonly LogLine[]): Map<number, Span[]> {
  const down = new Map<number, Span[]>();
  for (const event of [...lifecycleEvents].sort(inTime)) {
    const spans = down.get(event.peer) ?? [];
    down.set(event.peer, spans);
    const last = spans.at(-1);
    const isDown = last !== undefined && last[1] === Number.POSITIVE_INFINITY;
    if (event.kind !== "restarted" && !isDown) spans.push([event.t, Number.POSITIVE_INFINITY]);
    if (event.kind === "restarted" && isDown) spans[spans.length - 1] = [last[0], event.t];
  }
  return down;
}

/** Returns the intervals from pause to resume of each peer that a fault event lists by number. */
export function pausedSpans(faults: readonly LogLine[]): Map<number, Span[]> {
  const paused = new Map<number, Span[]>();
  for (const event of [...faults].sort(inTime)) {
    if (event.name !== "pause" && event.name !== "resume") continue;
    for (const peer of listedPeers(event)) {
      const spans = paused.get(peer) ?? [];
      paused.set(peer, spans);
      const last = spans.at(-1);
      const isPaused = last !== undefined && last[1] === Number.POSITIVE_INFINITY;
      if (event.name === "pause" && !isPaused) spans.push([event.t, Number.POSITIVE_INFINITY]);
      if (event.name === "resume" && isPaused) spans[spans.length - 1] = [last[0], event.t];
    }
  }
  return paused;
}

/** Returns the peers that a fault event names, as in "peers 2, 3 pause". Ignores "and 11 more". */
function listedPeers(event: LogLine): number[] {
  if (event.peer > 0) return [event.peer];
  const list = /^peers? (\d+(?:(?:, | and )\d+)*) (?!more )/.exec(event.text)?.[1];
  return list ? list.split(/, | and /).map(Number) : [];
}

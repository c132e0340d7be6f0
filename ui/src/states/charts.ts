// Loads a run's statecharts at the cursor, and reloads them as it moves.

import { useEffect, useRef, useState } from "preact/hooks";
import { sentenceOf } from "../api/client";
import { type Charts, trace } from "../api/trace";
import type { RunModel } from "../model/run";
import { cursor, seekTarget } from "../state/cursor";
import { watchRun } from "../state/open-run";

/** Minimum interval between requests while the cursor moves. */
const REQUEST_INTERVAL_MS = 200;
/** Polling interval for a live run. */
const POLL_INTERVAL_MS = 700;

export interface ChartsAt {
  charts: Charts | null;
  error: string | null;
  /** The cursor time of these charts in seconds, or null for the end of the recording. */
  t: number | null;
}

export function useCharts(model: RunModel): ChartsAt {
  watchRun();
  const at = cursor.value;
  const follows = at === null || at.live;
  const t = seekTarget.value ?? (follows ? null : at.t);
  const running = model.run.state !== "ended" && t === null;
  const [now, setNow] = useState<ChartsAt>({ charts: null, error: null, t: null });
  const requestedAt = useRef(0);
  /** The charts at the end of the recording. */
  const whole = useRef<Charts | null>(null);
  useEffect(() => {
    setNow({ charts: null, error: null, t: null });
    whole.current = null;
  }, [model]);
  useEffect(() => {
    const stop = new AbortController();
    const load = async () => {
      const { id } = model.run;
      if (t === null || !whole.current) whole.current = await trace.chart(id, {}, stop.signal);
      if (t === null) return whole.current;
      return merged(whole.current, await trace.chart(id, { t }, stop.signal));
    };
    const refresh = () => {
      requestedAt.current = performance.now();
      load()
        .then((charts) => setNow({ charts, error: null, t }))
        .catch((why: unknown) => {
          if (stop.signal.aborted) return;
          const error = sentenceOf(why);
          setNow((before) => ({ ...before, error }));
        });
    };
    const wait = Math.max(0, requestedAt.current + REQUEST_INTERVAL_MS - performance.now());
    const first = setTimeout(refresh, wait);
    const poller = running ? setInterval(refresh, POLL_INTERVAL_MS) : undefined;
    return () => {
      stop.abort();
      clearTimeout(first);
      clearInterval(poller);
    };
  }, [model, t, running]);
  return now;
}

/**
 * Returns the charts of `whole` with the counts of `at`. `whole` has every state of the run, so the
 * layout does not change as the cursor moves.
 */
export function merged(whole: Charts, at: Charts): Charts {
  const charts = whole.charts.map((chart) => {
    const then = at.charts.find((c) => c.name === chart.name);
    const states = chart.states.map((state) => {
      const now = then?.states.find((s) => s.name === state.name);
      return { ...state, peers_now: now?.peers_now ?? 0 };
    });
    const transitions = chart.transitions.map((transition) => {
      const now = then?.transitions.find(
        (w) => w.from === transition.from && w.to === transition.to,
      );
      return { ...transition, count: now?.count ?? 0 };
    });
    return { ...chart, states, transitions };
  });
  return { charts, peers: at.peers };
}

/** Returns a peer's active states in one chart. */
export function statesOf(charts: Charts, chart: string, peer: number): readonly string[] {
  // A peer in several communities reports states for each of them.
  const active = (charts.peers[String(peer)] ?? []).filter(([of]) => of === chart);
  return active.map(([, state]) => state);
}

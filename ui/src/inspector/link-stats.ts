// Fetches a link's latency statistics up to the cursor, once the cursor stops moving.

import { useEffect, useState } from "preact/hooks";
import { type LinkStats, recording } from "../api/recording";
import type { RunModel } from "../model/run";
import { cursor, inPast } from "../state/cursor";

const DEBOUNCE_MS = 120;
/** Polling interval for a run in progress. It grows if responses are slow. */
const POLL_INTERVAL_MS = 1500;
const RESPONSE_TIME_FACTOR = 5;

/** Returns the statistics of both directions, or null while loading or if the run is not recorded. */
export function useLinkStats(
  model: RunModel,
  from: number,
  to: number,
): { there: LinkStats; back: LinkStats } | null {
  const [known, setKnown] = useState<{ there: LinkStats; back: LinkStats } | null>(null);
  const run = model.run.id;
  const isRecorded = model.run.folder !== null;
  const isStatic = model.present.state === "ended" || inPast.value;
  const moves = (cursor.value?.speed ?? 0) > 0;
  const t = inPast.value && !moves ? cursor.value?.t : undefined;
  useEffect(() => {
    if (!isRecorded || moves) return;
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async () => {
      const began = performance.now();
      const at = { from, to, ...(t === undefined ? {} : { t }) };
      const stats = await recording.link(run, at, stop.signal).catch(() => null);
      if (stop.signal.aborted) return;
      // Keep the previous data on failure; the page header reports connection errors.
      if (stats) setKnown(stats);
      const took = performance.now() - began;
      if (!isStatic)
        timer = setTimeout(
          () => void load(),
          Math.max(POLL_INTERVAL_MS, RESPONSE_TIME_FACTOR * took),
        );
    };
    timer = setTimeout(() => void load(), DEBOUNCE_MS);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [run, from, to, isRecorded, isStatic, moves, t]);
  return known;
}

// Loads the open run's timeline and polls it while the run is in progress.

import { computed, effect, signal } from "@preact/signals";
import { LabError } from "../api/client";
import { type Mark, past, type Timeline } from "../api/past";
import { bench, refreshRun, watchRun } from "./bench";

/** Number of columns requested: about one per two pixels. */
const COLUMNS = 600;
const AGAIN_MS = 1000;

/** Null until loaded. */
export const timeline = signal<Timeline | null>(null);
export const timelineError = signal<string | null>(null);

/** The run's duration so far, in seconds. */
export const runEnd = computed(() => {
  watchRun();
  const of = bench.value;
  if (!of) return 0;
  const told = timeline.value?.to ?? 0;
  const at = of.cursor;
  const now = !at || at.live ? of.t : at.t;
  return Math.max(told, now);
});

let again: () => void = () => undefined;

/** Reloads the timeline immediately, for example after a manual fault. */
export function refreshTimeline(): void {
  again();
}

/** Returns the first marker after `t`, or the last one before it if `back` is set, or null. */
export function nextMark(marks: readonly Mark[], t: number, back: boolean): Mark | null {
  const ahead = marks.filter((mark) => (back ? mark.t < t - 1e-9 : mark.t > t + 1e-9));
  const better = (a: Mark, b: Mark) => (back ? b.t > a.t : b.t < a.t);
  return ahead.reduce<Mark | null>(
    (best, mark) => (!best || better(best, mark) ? mark : best),
    null,
  );
}

const ended = computed(() => {
  watchRun();
  return bench.value?.present.state === "ended";
});

/** Keeps the open run's timeline up to date. */
export function followTimeline(): void {
  // Reload as soon as the run ends, so that the scrubber covers all of it.
  effect(() => {
    if (ended.value) again();
  });
  effect(() => {
    const of = bench.value;
    timeline.value = null;
    timelineError.value = null;
    if (!of) return;
    const run = of.run.id;
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const ask = async () => {
      clearTimeout(timer);
      // Read this before the request, so that a run that ends meanwhile is polled once more.
      const going = of.present.state !== "ended" || of.loading !== null;
      if (document.hidden) {
        timer = setTimeout(() => void ask(), AGAIN_MS);
        return;
      }
      try {
        const told = await past.timeline(run, COLUMNS, stop.signal);
        if (stop.signal.aborted) return;
        timeline.value = told;
        // While the cursor is in the past, the WebSocket does not report that the run has ended.
        if (!told.live && of.present.state !== "ended") await refreshRun();
        timelineError.value = null;
      } catch (error) {
        if (stop.signal.aborted) return;
        timelineError.value = error instanceof LabError ? error.sentence : String(error);
      }
      if (going) timer = setTimeout(() => void ask(), AGAIN_MS);
    };
    again = () => void ask();
    void ask();
    return () => {
      again = () => undefined;
      clearTimeout(timer);
      stop.abort();
    };
  });
}

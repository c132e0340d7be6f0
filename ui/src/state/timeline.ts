// Loads the open run's timeline and polls it while the run is in progress.

import { computed, effect, signal } from "@preact/signals";
import { sentenceOf } from "../api/client";
import { type Mark, recording, type Timeline } from "../api/recording";
import { openModel, refreshRun, watchRun } from "./open-run";

/** Number of columns requested: about one per two pixels. */
const COLUMNS = 600;
const POLL_INTERVAL_MS = 1000;

/** The open run's timeline, or null until loaded. */
export const timeline = signal<Timeline | null>(null);
export const timelineError = signal<string | null>(null);

/** The run's duration so far, in seconds. */
export const runEnd = computed(() => {
  watchRun();
  const of = openModel.value;
  if (!of) return 0;
  const loaded = timeline.value?.to ?? 0;
  const at = of.cursor;
  const now = !at || at.live ? of.t : at.t;
  return Math.max(loaded, now);
});

let reload: () => void = () => undefined;

/** Reloads the timeline immediately, for example after a manual fault. */
export function refreshTimeline(): void {
  reload();
}

/** Returns the next marker after `t`, or the previous one if `back` is set. Returns null if there is none. */
export function nextMark(marks: readonly Mark[], t: number, back: boolean): Mark | null {
  const candidates = marks.filter((mark) => (back ? mark.t < t - 1e-9 : mark.t > t + 1e-9));
  const better = (a: Mark, b: Mark) => (back ? b.t > a.t : b.t < a.t);
  return candidates.reduce<Mark | null>(
    (best, mark) => (!best || better(best, mark) ? mark : best),
    null,
  );
}

const ended = computed(() => {
  watchRun();
  return openModel.value?.present.state === "ended";
});

export function followTimeline(): void {
  // Reload as soon as the run ends, so that the scrubber covers all of it.
  effect(() => {
    if (ended.value) reload();
  });
  effect(() => {
    const of = openModel.value;
    timeline.value = null;
    timelineError.value = null;
    if (!of) return;
    const run = of.run.id;
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async () => {
      clearTimeout(timer);
      // Read this before the request, so that a run that ends meanwhile is polled once more.
      let isRunning = of.present.state !== "ended" || of.loading !== null;
      if (document.hidden) {
        timer = setTimeout(() => void load(), POLL_INTERVAL_MS);
        return;
      }
      try {
        const loaded = await recording.timeline(run, COLUMNS, stop.signal);
        if (stop.signal.aborted) return;
        timeline.value = loaded;
        // The WebSocket may not have said so yet.
        isRunning ||= loaded.loading;
        // While the cursor is in the past, the WebSocket does not report that the run has ended.
        if (!loaded.live && of.present.state !== "ended") await refreshRun();
        timelineError.value = null;
      } catch (error) {
        if (stop.signal.aborted) return;
        timelineError.value = sentenceOf(error);
      }
      if (isRunning) timer = setTimeout(() => void load(), POLL_INTERVAL_MS);
    };
    reload = () => void load();
    void load();
    return () => {
      reload = () => undefined;
      clearTimeout(timer);
      stop.abort();
    };
  });
}

// The time cursor of the open run, which all views follow, and the commands that move it.

import { computed, effect, signal } from "@preact/signals";
import type { CursorRow } from "../api/types";
import { connectionState, openModel, sendRequest, watchRun } from "./open-run";
import { route, updateRoute } from "./route";
import { RequestThrottle } from "./throttle";

const URL_DEBOUNCE_MS = 250;

/** The cursor of the open run, or null until the lab has sent it. */
export const cursor = computed<CursorRow | null>(() => {
  watchRun();
  return openModel.value?.cursor ?? null;
});

/** Target time of the pending seek, in seconds, or null. */
export const seekTarget = signal<number | null>(null);

/** Whether the cursor is before the latest event. */
export const inPast = computed(() => {
  const at = cursor.value;
  return at !== null && !at.live && at.n < at.of;
});

/** Whether a replay is in progress. */
export const playing = computed(() => {
  const at = cursor.value;
  return at !== null && !at.live && at.speed > 0;
});

const throttle = new RequestThrottle<number>(
  (t) => sendRequest({ type: "seek", t }),
  () => {
    seekTarget.value = null;
  },
);

/** Seeks to the state after all events up to `t` seconds. */
export function seek(t: number): void {
  const to = Math.max(0, t);
  seekTarget.value = to;
  throttle.request(to);
}

function leaveSeek(): void {
  throttle.cancel();
  seekTarget.value = null;
}

/** Seeks to just after an event. */
export function seekEvent(event: string): void {
  leaveSeek();
  sendRequest({ type: "seek", event });
}

/** Moves the cursor forward by `by` events, or backward if `by` is negative. */
export function step(by: number): void {
  leaveSeek();
  sendRequest({ type: "step", by });
}

/** Plays from the cursor at `speed` run seconds per wall-clock second. */
export function play(speed: number): void {
  leaveSeek();
  sendRequest({ type: "play", speed });
}

export function pause(): void {
  leaveSeek();
  sendRequest({ type: "pause" });
}

/** Follows the live run again, or seeks to the end of a finished one. */
export function goLive(): void {
  leaveSeek();
  sendRequest({ type: "live" });
}

/** Returns the cursor time to store in the URL, or null if it is at the latest event. */
function urlTimeOf(at: CursorRow): number | null {
  return at.live || at.n >= at.of ? null : at.t;
}

/** Syncs the cursor and the URL in both directions, and restores the cursor after a reconnect. */
export function followCursor(): void {
  let written: { run: string; t: number | null } | null = null;
  let timer: ReturnType<typeof setTimeout> | undefined;

  // Update the URL once the cursor stops moving.
  effect(() => {
    const at = cursor.value;
    clearTimeout(timer);
    const run = openModel.peek()?.run.id;
    if (!at || !run) return;
    if (!at.live) throttle.onResponse();
    timer = setTimeout(() => {
      const here = route.peek();
      if (here.at !== "run" || here.run !== run || seekTarget.peek() !== null) return;
      written = { run, t: urlTimeOf(at) };
      if (at.speed === 0 || at.live) updateRoute({ t: written.t });
    }, URL_DEBOUNCE_MS);
  });

  // Move the cursor when the URL changes externally or the connection is reopened.
  let fresh: string | null = null;
  effect(() => {
    const here = route.value;
    const open = connectionState.value === "open" ? (openModel.value?.run.id ?? null) : null;
    if (here.at !== "run" || open !== here.run) {
      fresh = null;
      return;
    }
    const isNew = fresh !== open;
    fresh = open;
    if (isNew) {
      written = { run: here.run, t: here.t };
      if (here.t !== null) seek(here.t);
      return;
    }
    if (written?.run === here.run && same(written.t, here.t)) return;
    written = { run: here.run, t: here.t };
    if (here.t === null) goLive();
    else seek(here.t);
  });
}

/** Compares times at the URL's precision of one nanosecond. */
function same(a: number | null, b: number | null): boolean {
  return a === b || (a !== null && b !== null && Math.abs(a - b) < 2e-9);
}

// The open run: manages its connection to the lab and notifies components of updates.

import { batch, signal } from "@preact/signals";
import { LabError, lab } from "../api/client";
import { type Line, LiveLine } from "../api/live";
import type { ClientMessage } from "../api/types";
import { complain } from "../frame/toast";
import { Bench } from "../model/run";
import { adjust } from "./route";

/** The open run, if any. */
export const bench = signal<Bench | null>(null);
/** Incremented whenever the open run changes. */
const tick = signal(0);
/** The state of the open run's connection. */
export const line = signal<Line>("closed");
/** The error that prevents showing the run, if any. */
export const benchError = signal<string | null>(null);

/** Subscribes the calling component to updates of the open run. */
export function watchRun(): void {
  tick.value;
}

/** Sends a request on the open run's connection. */
export function say(request: ClientMessage): void {
  live?.say(request);
}

let live: LiveLine | null = null;
let opening = 0;
let scheduled = false;
let lookedAt = 0;

/** Runs with more peers have large updates, so re-rendering is throttled to keep input responsive. */
const CROWD = 2000;
const LOOK_EVERY_MS = 150;

function soon(): void {
  if (scheduled) return;
  scheduled = true;
  const look = () => {
    scheduled = false;
    lookedAt = performance.now();
    tick.value += 1;
  };
  const wait = lookedAt + LOOK_EVERY_MS - performance.now();
  const isCrowd = (bench.peek()?.size ?? 0) > CROWD;
  // A hidden tab gets no animation frames, and so does not re-render.
  if (isCrowd && wait > 0) setTimeout(() => requestAnimationFrame(look), wait);
  else requestAnimationFrame(look);
}

export async function openRun(id: string): Promise<void> {
  if (bench.peek()?.run.id === id && live) return;
  closeRun();
  opening += 1;
  const mine = opening;
  try {
    const run = await lab.run(id);
    if (mine !== opening) return;
    const opened = new Bench(run);
    batch(() => {
      bench.value = opened;
      benchError.value = null;
    });
    listenTo(opened);
    if (run.id !== id) adjust({ run: run.id });
  } catch (error) {
    if (mine === opening) benchError.value = whyNot(id, error);
  }
}

/** Reloads the open run's metadata after a manual fault has changed its plan. */
export async function refreshRun(): Promise<void> {
  const of = bench.peek();
  if (!of) return;
  const fresh = await lab.run(of.run.id);
  of.present = fresh;
  const { plan, by_hand = 0, violations = [] } = fresh;
  Object.assign(of.run, { plan, by_hand, violations });
  soon();
}

function whyNot(id: string, error: unknown): string {
  if (error instanceof LabError && error.status === 404)
    return `The lab has no run ${id}. It may have been deleted, or belong to an earlier lab. Open another from the Runs tab.`;
  return error instanceof LabError ? error.sentence : String(error);
}

function listenTo(opened: Bench): void {
  live = new LiveLine(opened.run.id, {
    hear: (word) => {
      opened.take(word);
      if (word.type === "frame" && word.problem) complain(word.problem);
      soon();
    },
    changed: (now) => {
      line.value = now;
      if (now === "lost") void stillThere(opened.run.id);
    },
    complete: () => opened.present.state === "ended",
  });
}

/** After a disconnect, checks that the run still exists. A restarted lab may no longer have it. */
async function stillThere(id: string): Promise<void> {
  try {
    await lab.run(id);
  } catch (error) {
    const gone = error instanceof LabError && (error.status === 404 || error.status === 401);
    if (!gone || bench.peek()?.run.id !== id) return;
    live?.close();
    benchError.value = whyNot(id, error);
  }
}

export function closeRun(): void {
  opening += 1;
  live?.close();
  live = null;
  batch(() => {
    bench.value = null;
    benchError.value = null;
    line.value = "closed";
  });
}

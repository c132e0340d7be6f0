// The open run: manages its connection to the lab and notifies components of updates.

import { batch, signal } from "@preact/signals";
import { LabError, lab, sentenceOf } from "../api/client";
import { type ConnectionState, LiveConnection } from "../api/live";
import type { ClientMessage } from "../api/types";
import { showError } from "../frame/toast";
import { RunModel } from "../model/run";
import { updateRoute } from "./route";

export const openModel = signal<RunModel | null>(null);
const tick = signal(0);
export const connectionState = signal<ConnectionState>("closed");
/** The error that prevents showing the run, if any. */
export const runError = signal<string | null>(null);

/** Subscribes the calling component to updates of the open run. */
export function watchRun(): void {
  tick.value;
}

export function sendRequest(request: ClientMessage): void {
  live?.send(request);
}

let live: LiveConnection | null = null;
let opening = 0;
let scheduled = false;
let renderedAt = 0;

/** Above this many peers, updates are large, so re-rendering is throttled to keep input responsive. */
const LARGE_RUN_PEERS = 2000;
const RENDER_INTERVAL_MS = 150;

function scheduleRender(): void {
  if (scheduled) return;
  scheduled = true;
  const notify = () => {
    scheduled = false;
    renderedAt = performance.now();
    tick.value += 1;
  };
  const wait = renderedAt + RENDER_INTERVAL_MS - performance.now();
  const isLarge = (openModel.peek()?.size ?? 0) > LARGE_RUN_PEERS;
  // A hidden tab gets no animation frames, and so does not re-render.
  if (isLarge && wait > 0) setTimeout(() => requestAnimationFrame(notify), wait);
  else requestAnimationFrame(notify);
}

export async function openRun(id: string): Promise<void> {
  if (openModel.peek()?.run.id === id && live) return;
  closeRun();
  opening += 1;
  const attempt = opening;
  try {
    const run = await lab.run(id);
    if (attempt !== opening) return;
    const opened = new RunModel(run);
    batch(() => {
      openModel.value = opened;
      runError.value = null;
    });
    listenTo(opened);
    if (run.id !== id) updateRoute({ run: run.id });
  } catch (error) {
    if (attempt === opening) runError.value = openErrorText(id, error);
  }
}

/** Reloads the open run's metadata after a manual fault has changed its plan. */
export async function refreshRun(): Promise<void> {
  const of = openModel.peek();
  if (!of) return;
  const fresh = await lab.run(of.run.id);
  of.present = fresh;
  const { plan, by_hand = 0, violations = [] } = fresh;
  Object.assign(of.run, { plan, by_hand, violations });
  scheduleRender();
}

function openErrorText(id: string, error: unknown): string {
  if (error instanceof LabError && error.status === 404)
    return `The lab has no run ${id}. It may have been deleted, or belong to an earlier lab. Open another from the Runs tab.`;
  return sentenceOf(error);
}

function listenTo(opened: RunModel): void {
  live = new LiveConnection(opened.run.id, {
    onMessage: (message) => {
      opened.apply(message);
      if (message.type === "frame" && message.problem) showError(message.problem);
      scheduleRender();
    },
    onStateChange: (now) => {
      connectionState.value = now;
      if (now === "lost") void checkRunExists(opened.run.id);
    },
    complete: () => opened.present.state === "ended",
  });
}

/** After a disconnect, checks that the run still exists. A restarted lab may no longer have it. */
async function checkRunExists(id: string): Promise<void> {
  try {
    await lab.run(id);
  } catch (error) {
    const gone = error instanceof LabError && (error.status === 404 || error.status === 401);
    if (!gone || openModel.peek()?.run.id !== id) return;
    live?.close();
    runError.value = openErrorText(id, error);
  }
}

export function closeRun(): void {
  opening += 1;
  live?.close();
  live = null;
  batch(() => {
    openModel.value = null;
    runError.value = null;
    connectionState.value = "closed";
  });
}

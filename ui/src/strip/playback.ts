// Playback speed and the play/pause toggle.

import { computed, signal } from "@preact/signals";
import { cursor, goLive, inPast, pause, play, playing, seek } from "../state/cursor";
import { openModel } from "../state/open-run";
import { runEnd } from "../state/timeline";
import { shifted, speedFor } from "./speeds";

/** The chosen speed. It is kept per run, because run lengths vary by orders of magnitude. */
const chosen = signal<{ run: string; speed: number } | null>(null);

/** The playback speed: the chosen one, or a default that suits the run's length. */
export const playSpeed = computed(() => {
  const own = chosen.value;
  return own && own.run === openModel.value?.run.id ? own.speed : speedFor(runEnd.value);
});

/** Sets the speed and applies it to playback in progress. */
export function setPlaySpeed(speed: number): void {
  chosen.value = { run: openModel.peek()?.run.id ?? "", speed };
  if (playing.peek()) play(speed);
}

/** Steps to a faster or slower speed. */
export function shiftPlaySpeed(by: number): void {
  setPlaySpeed(shifted(playSpeed.peek(), by));
}

/** Toggles playback. At the end of a finished run, plays from the start. */
export function togglePlay(): void {
  const at = cursor.peek();
  if (!at) return;
  if (playing.peek()) pause();
  else if (inPast.peek()) play(playSpeed.peek());
  else if (openModel.peek()?.present.state === "ended") {
    seek(0);
    play(playSpeed.peek());
  } else pause();
}

/** Follows the live run again, or seeks to the end of a finished one. */
export const toPresent = goLive;

// The current step of the tour, and whether the user has seen it.
//
// Any value under the localStorage key "rumormill-tour" means that the tour was seen or dismissed. Adding ?tour=off to
// the URL also disables it.

import { effect, signal } from "@preact/signals";
import { loadPreference, savePreference } from "../state/preferences";
import { route } from "../state/route";
import { steps } from "./steps";

const KEY = "rumormill-tour";

/** The current step, or null if the tour is not active. */
export const tourStep = signal<number | null>(null);

export function startTour(): void {
  tourStep.value = 0;
}

/** Ends the tour and prevents it from starting automatically again. */
export function endTour(): void {
  tourStep.value = null;
  savePreference(KEY, "seen");
}

export function nextStep(): void {
  const at = tourStep.peek();
  if (at === null) return;
  const perform = steps.peek()[at]?.perform;
  if (perform) perform();
  else tourStep.value = at + 1;
}

/** Starts the tour on a first visit, and advances it whenever a step is completed. */
export function followTour(): void {
  const off = new URL(location.href).searchParams.get("tour") === "off";
  // Do not interrupt a user who followed a link to a run.
  const isOnGallery = route.peek().at === "bench";
  if (!off && isOnGallery && loadPreference(KEY) === null) tourStep.value = 0;
  effect(() => {
    const at = tourStep.value;
    if (at === null) return;
    const isLast = at + 1 === steps.value.length;
    // Only the first step makes sense in the gallery.
    const hasLeftRun = at > 0 && route.value.at === "bench";
    if (hasLeftRun && isLast) endTour();
    else if (hasLeftRun) tourStep.value = 0;
    else if (steps.value[at]?.done()) tourStep.value = at + 1;
  });
}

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
  // The step survives a reload of this tab.
  const stored = sessionStorage.getItem(KEY);
  if (!off && stored !== null) tourStep.value = Number(stored);
  effect(() => {
    if (tourStep.value === null) sessionStorage.removeItem(KEY);
    else sessionStorage.setItem(KEY, String(tourStep.value));
  });
  effect(advance);
}

/** Moves past a completed step, or to the first step of the page to which the user has gone. */
function advance(): void {
  const [at, page] = [tourStep.value, route.value.at];
  const step = steps.value[at ?? -1];
  if (at === null || !step) return;
  const firstOfPage = steps.value.findIndex((other) => other.page === page);
  if (step.page === page) {
    if (step.done?.()) tourStep.value = at + 1;
  } else if (page === "bench" && step === steps.value.at(-1)) endTour();
  else if (firstOfPage >= 0) tourStep.value = firstOfPage;
}

// The search for a bug that is injected into Raft, which the landing page and the tour start.

import { computed, signal } from "@preact/signals";
import { LabError } from "../api/client";
import { exploreAndOpen } from "../explore/view";
import { showError } from "../frame/toast";
import { experiments } from "../state/gallery";

const EXPERIMENT = "raft";
export const BUG = "always-truncates";

export const isStarting = signal(false);

export const canFindBug = computed(() => {
  // Check the parameters too, because a user's own experiment may have the same name.
  const raft = experiments.value?.find((of) => of.name === EXPERIMENT);
  return raft?.parameters.some((of) => of.name === "bug" && of.choices?.includes(BUG)) ?? false;
});

export async function findBug(): Promise<void> {
  if (isStarting.peek()) return;
  isStarting.value = true;
  try {
    await exploreAndOpen({ experiment: EXPERIMENT, values: { bug: BUG }, seeds: [1, 40] });
  } catch (error) {
    showError(error instanceof LabError ? error.sentence : String(error));
  } finally {
    isStarting.value = false;
  }
}

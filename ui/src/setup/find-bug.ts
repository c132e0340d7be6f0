// The search for a bug that is injected into Raft, which the landing page and the tour start.

import { computed } from "@preact/signals";
import { startJob } from "../jobs/start";
import { jobToOpen } from "../jobs/view";
import { experiments } from "../state/gallery";

const EXPERIMENT = "raft";
export const BUG = "always-truncates";

export const canFindBug = computed(() => {
  // Check the parameters too, because a user's own experiment may have the same name.
  const raft = experiments.value?.find((of) => of.name === EXPERIMENT);
  return raft?.parameters.some((of) => of.name === "bug" && of.choices?.includes(BUG)) ?? false;
});

export async function findBug(): Promise<void> {
  const job = await startJob("explore", { experiment: EXPERIMENT, values: { bug: BUG } });
  if (job) jobToOpen.value = job;
}

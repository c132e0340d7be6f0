// The lab's lists of experiments and runs.

import { signal } from "@preact/signals";
import { lab, sentenceOf } from "../api/client";
import type { Experiment, Run } from "../api/types";

const RUNS_EVERY_MS = 2000;

/** The lab's experiments, or null until loaded. */
export const experiments = signal<Experiment[] | null>(null);
/** The lab's runs, live ones first, or null until loaded. */
export const runs = signal<Run[] | null>(null);
/** The error, if the lab is unreachable. */
export const labError = signal<string | null>(null);

export async function loadExperiments(): Promise<void> {
  try {
    experiments.value = await lab.experiments();
    labError.value = null;
  } catch (error) {
    labError.value = sentenceOf(error);
  }
}

export async function loadRuns(): Promise<void> {
  try {
    runs.value = await lab.runs();
    labError.value = null;
  } catch (error) {
    labError.value = sentenceOf(error);
  }
}

/** Polls the list of runs while the page is visible, and recovers when the lab comes back. */
export function pollLab(): void {
  const poll = async () => {
    if (!document.hidden) {
      await loadRuns();
      if (experiments.peek() === null) await loadExperiments();
    }
    pollLater();
  };
  const pollLater = () => setTimeout(() => void poll(), RUNS_EVERY_MS);
  void Promise.all([loadExperiments(), loadRuns()]).then(pollLater);
}

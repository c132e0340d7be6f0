// Starts jobs, and runs of a job again.

import { signal } from "@preact/signals";
import { lab, sentenceOf } from "../api/client";
import { type Job, type JobKind, type JobRequest, jobs } from "../api/jobs";
import type { Value } from "../api/types";
import { showError } from "../frame/toast";
import { go, runRoute } from "../state/route";

export const isStartingJob = signal(false);

/** Starts a job and shows it. Returns its name, or null if it did not start. */
export async function startJob(
  kind: JobKind,
  order: JobRequest,
  refuse = showError,
): Promise<string | null> {
  if (isStartingJob.peek()) return null;
  isStartingJob.value = true;
  try {
    const job = await jobs.start(kind, order);
    go({ at: "job", kind, job });
    return job;
  } catch (error) {
    refuse(sentenceOf(error));
    return null;
  } finally {
    isStartingJob.value = false;
  }
}

/** Records one run of a job, and opens it. */
export async function replay(
  of: Job,
  seed: number,
  changes: Record<string, Value>,
  shown: Parameters<typeof runRoute>[1] = {},
): Promise<void> {
  const as = of.as ?? "sim";
  try {
    const run = await lab.start({
      experiment: of.experiment,
      values: { ...of.values, ...changes },
      as,
      seed,
      speed: as === "sim" ? "max" : "1",
      record: true,
      ...(of.time_limit_s ? { time_limit_s: of.time_limit_s } : {}),
    });
    go(runRoute(run, shown));
  } catch (error) {
    showError(sentenceOf(error));
  }
}

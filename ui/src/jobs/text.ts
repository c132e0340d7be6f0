// Text that describes a job.

import type { Job, JobSummary } from "../api/jobs";
import { exact } from "../text/format";

const NOUNS = { explore: "Search", sweep: "Sweep", verify: "Verification", pack: "Pack" };

export function jobTitle({ kind, experiment }: JobSummary): string {
  return `${NOUNS[kind]} of ${experiment}`;
}

/** Returns what the user has asked for, beyond the defaults. */
export function describeOptions(of: Job): string {
  const parts = Object.entries(of.values).map(([name, value]) => `${name} = ${value}`);
  if (of.seeds) parts.push(`seeds ${exact(of.seeds[0])} to ${exact(of.seeds[1])}`);
  if (of.time_limit_s) parts.push(`time limit = ${of.time_limit_s} s`);
  if (of.time_budget_s) parts.push(`time budget = ${of.time_budget_s} s`);
  return parts.join(" · ");
}

export function jobStatus({ state, verdict }: JobSummary): string {
  if (verdict === null) return state;
  return state === "stopped" ? `stopped, ${verdict}` : verdict;
}

// The list of jobs above the runs. Each entry links to its results.

import { type JobSummary, jobs } from "../api/jobs";
import { jobStatus, jobTitle } from "../jobs/text";
import { usePolled } from "../state/polled";
import { go, route } from "../state/route";

const POLL_INTERVAL_MS = 3000;
/** Maximum number of jobs listed. The lab returns the newest first. */
const SHOWN = 6;

export function JobList() {
  const { value } = usePolled(
    "jobs",
    () => jobs.list(),
    POLL_INTERVAL_MS,
    () => false,
  );
  if (!value || value.length === 0) return null;
  return (
    <ul class="gallery jobs" aria-label="Jobs" data-testid="jobs">
      {value.slice(0, SHOWN).map((job) => (
        <li key={job.job}>
          <Entry job={job} />
        </li>
      ))}
    </ul>
  );
}

function Entry({ job }: { job: JobSummary }) {
  const at = route.value;
  const here = at.at === "job" && at.job === job.job;
  return (
    <button
      type="button"
      class="entry"
      aria-current={here}
      data-testid={`job-${job.job}`}
      onClick={() => go({ at: "job", kind: job.kind, job: job.job })}
    >
      <span class="entry-title">
        <i class={`dot ${job.verdict === "failed" ? "failed" : job.state}`} /> {jobTitle(job)}
      </span>
      <span class="quiet">{jobStatus(job)}</span>
    </button>
  );
}

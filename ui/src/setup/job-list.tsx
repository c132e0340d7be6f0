// The list of explorations and sweeps above the runs. Each entry links to its results.

import { analysis, type JobSummary } from "../api/analysis";
import { usePolled } from "../state/polled";
import { go, route } from "../state/route";

const POLL_INTERVAL_MS = 3000;
/** Maximum number of jobs listed. The lab returns the newest first. */
const SHOWN = 6;

export function JobList() {
  const { value } = usePolled(
    "jobs",
    () => analysis.jobs(),
    POLL_INTERVAL_MS,
    () => false,
  );
  if (!value || value.length === 0) return null;
  return (
    <ul class="gallery jobs" aria-label="Explorations and sweeps" data-testid="jobs">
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
  const here = at.at === job.kind && at.job === job.job;
  return (
    <button
      type="button"
      class="entry"
      aria-current={here}
      data-testid={`job-${job.job}`}
      onClick={() => go({ at: job.kind, job: job.job })}
    >
      <span class="entry-title">
        <i class={`dot ${job.state}`} /> {job.kind === "sweep" ? "Sweep" : "Exploration"} of{" "}
        {job.experiment}
      </span>
      <span class="quiet">{job.state}</span>
    </button>
  );
}

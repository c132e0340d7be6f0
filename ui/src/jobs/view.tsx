// The view of a job: its progress, and then its result in the terminal's words.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { sentenceOf } from "../api/client";
import { type Job, type JobKind, jobs, type SavedFailure } from "../api/jobs";
import { showError } from "../frame/toast";
import { experiments, loadExperiments } from "../state/gallery";
import { usePolled } from "../state/polled";
import { format, go, runRoute } from "../state/route";
import { FaultTableView } from "./fault-table";
import { FixButtons } from "./fix-buttons";
import { replay } from "./start";
import { SweepResult } from "./sweep";
import { describeOptions, jobTitle } from "./text";
import "../metrics/metrics.css";
import "../compare/compare.css";
import "./jobs.css";

const EVERY_MS = 300;

/** The job whose failure opens by itself. It does so once, so that Back works. */
export const jobToOpen = signal<string | null>(null);

export function JobView({ kind, name }: { kind: JobKind; name: string }) {
  const { value: job, error } = usePolled(
    name,
    () => jobs.one(kind, name),
    EVERY_MS,
    (now) => now.state !== "running",
  );
  const failedRun = job?.state === "ended" ? job.found?.run : null;
  useEffect(() => {
    if (!failedRun || jobToOpen.value !== name) return;
    jobToOpen.value = null;
    go(runRoute(failedRun));
  }, [failedRun, jobToOpen.value]);
  if (!job) return <p class="empty">{error ?? "Loading…"}</p>;
  const { table, parameter = "", points, measures = [] } = job;
  return (
    <div class="page-view job" data-testid="job" data-state={job.state} data-verdict={job.verdict}>
      <h1>{jobTitle(job)}</h1>
      <p class="quiet" data-testid="job-options">
        {describeOptions(job)}
      </p>
      <Progress of={job} />
      {(error ?? job.error) && (
        <p class="notice" role="alert">
          {error ?? job.error}
        </p>
      )}
      {job.found && <Failure of={job.found} />}
      {job.lines.length > 0 && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard
        <pre class="source job-lines" data-testid="job-lines" tabIndex={0}>
          {job.lines.join("\n")}
        </pre>
      )}
      {table && (
        <FaultTableView
          of={table}
          replay={(fault, peer) => replay(job, table.seed, { fault }, { view: "hosts", peer })}
        />
      )}
      {points && <SweepResult job={job} of={{ parameter, points, measures }} />}
    </div>
  );
}

function Progress({ of }: { of: Job }) {
  const { done, total, text } = of.progress;
  if (of.state === "ended") return null;
  if (of.state === "stopped")
    return (
      <p class="job-progress" data-testid="job-stopped">
        Stopped before its end. This is what it had found by then.
      </p>
    );
  const stop = () => jobs.stop(of).catch((error) => showError(sentenceOf(error)));
  return (
    <div class="job-progress" data-testid="job-progress">
      {total ? <progress max={total} value={done} /> : <progress />}
      <span class="number">{text || "starting"}</span>
      <button type="button" class="plain" data-testid="job-stop" onClick={() => void stop()}>
        {of.stopping ? "Stopping…" : "Stop"}
      </button>
    </div>
  );
}

function Failure({ of }: { of: SavedFailure }) {
  // The gallery now has the saved failure too.
  useEffect(() => void loadExperiments(), [of.experiment]);
  const saved = experiments.value?.find(({ name }) => name === of.experiment);
  return (
    <section data-testid="found" data-run={of.run ?? ""}>
      <p>
        The failure is saved{of.cut_short && ", not fully shrunk,"} as the experiment{" "}
        <a href={format({ at: "bench", experiment: of.experiment })} title={of.file}>
          {of.experiment}
        </a>
        .
      </p>
      <p class="acts">
        {of.run && (
          <a class="primary" href={format(runRoute(of.run))} data-testid="open-found">
            Open the failure
          </a>
        )}
        {saved?.failure && <FixButtons of={saved} values={{}} />}
      </p>
    </section>
  );
}

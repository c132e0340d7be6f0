// The exploration view: the outcome of each seed, and the first failure after shrinking.

import { useEffect, useState } from "preact/hooks";
import {
  analysis,
  type Coverage,
  type Exploration,
  type Shrinking,
  type ShrunkFailure,
} from "../api/analysis";
import { LabError, lab } from "../api/client";
import { showError } from "../frame/toast";
import { experiments, loadExperiments } from "../state/gallery";
import { usePolled } from "../state/polled";
import { format, go, runRoute } from "../state/route";
import { adopt } from "../state/run-form";
import { exact, outOf, percent, plural } from "../text/format";
import { FaultTableView } from "./fault-table";
import { Mark, OutcomeGrid, outcomeLabel, tally } from "./outcome-grid";
import "../metrics/metrics.css";
import "./explore.css";

const EVERY_MS = 300;

/** The job whose failing run should open automatically. Reset once used, so that Back works. */
let jobToOpen: string | null = null;

/** Starts an exploration, shows its progress, and then opens the failing run that it finds. */
export async function exploreAndOpen(order: Parameters<typeof analysis.explore>[0]): Promise<void> {
  jobToOpen = await analysis.explore(order);
  go({ at: "explore", job: jobToOpen });
}

/** Starts one run of an exploration again, and returns its id. */
function rerun(
  of: Exploration,
  seed: number,
  changes: Exploration["values"] = {},
): Promise<string> {
  const { experiment, time_limit_s } = of;
  const values = { ...of.values, ...changes };
  const order = { experiment, values, as: "sim" as const, seed, speed: "max", record: true };
  return lab.start({ ...order, ...(time_limit_s ? { time_limit_s } : {}) });
}

export function ExploreView({ job }: { job: string }) {
  const { value, error } = usePolled(
    job,
    () => analysis.exploration(job),
    EVERY_MS,
    (now) => now.state !== "running",
  );
  const [refused, setRefused] = useState<string | null>(null);
  const isLoaded = value !== null && experiments.value !== null;
  useEffect(() => {
    if (isLoaded) adopt({ ...value, mode: "sim", seed: value.seeds[0] });
  }, [isLoaded]);
  const failedRun = value?.found?.run;
  useEffect(() => {
    if (!failedRun || job !== jobToOpen) return;
    jobToOpen = null;
    go(runRoute(failedRun));
  }, [job, failedRun]);
  if (!value) return <p class="empty">{error ?? "Loading the exploration…"}</p>;
  const attempt = async (action: () => Promise<unknown>) => {
    try {
      await action();
      setRefused(null);
    } catch (why) {
      setRefused(why instanceof LabError ? why.sentence : String(why));
    }
  };
  const runSeed = (seed: number) => attempt(async () => go(runRoute(await rerun(value, seed))));
  const replayRow = async (fault: string, peer: number | null) => {
    try {
      go(runRoute(await rerun(value, value.seeds[0], { fault }), { view: "hosts", peer }));
    } catch (why) {
      // The notice at the top may be far above the row.
      showError(why instanceof LabError ? why.sentence : String(why));
    }
  };
  const hasTable = (value.rows?.[1] ?? 0) > 0;
  const showsSeeds = !hasTable || value.done > 0;
  return (
    <div
      class={isInconclusive(value) ? "page-view inconclusive" : "page-view"}
      data-testid="explore"
      data-state={value.state}
      data-done={value.done}
    >
      <h1>
        {value.experiment}: {hasTable && "each fault, then "}seeds {exact(value.seeds[0])} to{" "}
        {exact(value.seeds[1])}
      </h1>
      <p class="quiet" data-testid="explore-parameters">
        {Object.entries(value.values ?? {})
          .filter(([, given]) => given !== "")
          .map(([name, given]) => `${name} = ${given}`)
          .concat(value.time_limit_s ? `time limit = ${value.time_limit_s} s` : [])
          .join(" · ")}
      </p>
      <Progress of={value} stop={() => void attempt(() => analysis.stopExploration(job))} />
      {(refused ?? error ?? value.error) && (
        <p class="notice" role="alert">
          {refused ?? error ?? value.error}
        </p>
      )}
      {showsSeeds && (
        <>
          <OutcomeGrid
            outcomes={value.outcomes}
            first={value.seeds[0]}
            found={value.found?.seed ?? value.failing[0] ?? null}
            pick={(seed) => void runSeed(seed)}
          />
          <OutcomeLegend of={value} />
          <Verdict of={value} />
        </>
      )}
      {hasTable && !value.table && value.state === "running" && (
        <p class="quiet">The table of faults appears when the search ends, or when you stop it.</p>
      )}
      {value.basis?.map((sentence) => (
        <p key={sentence}>{sentence}</p>
      ))}
      {value.table && <FaultTableView of={value.table} replay={replayRow} />}
      {value.shrink && <Shrunk of={value.shrink} found={value.found} />}
      {value.found && <ShrunkSummary of={value.found} />}
      {value.summary && showsSeeds && <CoverageSummary of={value.summary} />}
    </div>
  );
}

function Progress({ of, stop }: { of: Exploration; stop: () => void }) {
  const rows = of.done === 0 && of.rows?.[1] ? of.rows : null;
  const [done, many] = rows ?? [of.done, of.seeds[1] - of.seeds[0] + 1];
  const ending = of.state === "stopped" && done < many ? "Stopped." : "Finished.";
  const share = many > 0 ? done / many : 1;
  return (
    <div class="job-progress">
      <div
        class="bar"
        role="progressbar"
        aria-label={rows ? "Rows finished" : "Seeds finished"}
        aria-valuemin={0}
        aria-valuemax={many}
        aria-valuenow={done}
      >
        <i class="job-bar" style={{ width: `${share * 100}%` }} />
      </div>
      <span class="number">
        {outOf(done, many, rows ? "row" : "seed")}, {percent(share)}
      </span>
      {of.state === "running" ? (
        <button type="button" class="plain" data-testid="explore-stop" onClick={stop}>
          Stop
        </button>
      ) : (
        <span class="quiet">{ending}</span>
      )}
    </div>
  );
}

function OutcomeLegend({ of }: { of: Exploration }) {
  return (
    <ul class="plot-key wall-key">
      {tally(of.outcomes).map(([letter, n]) => (
        <li key={letter} data-outcome={letter} data-count={n}>
          <svg width="12" height="12" aria-hidden="true">
            <Mark letter={letter} />
          </svg>
          {exact(n)} {outcomeLabel(letter)}
        </li>
      ))}
    </ul>
  );
}

const isInconclusive = (of: Exploration) => Boolean(of.error) && of.failing.length === 0;

function Verdict({ of }: { of: Exploration }) {
  const [first] = of.failing;
  // The notice above says why this search is no pass.
  if (isInconclusive(of)) return null;
  // A branch from a passing seed can fail too.
  if (first === undefined && of.shrink) return null;
  if (first === undefined)
    return (
      <p>{of.state === "running" ? "No failures so far." : "No failures in the seeds that ran."}</p>
    );
  return (
    <p data-testid="first-failing" data-seed={first}>
      {plural(of.failing.length, "seed")} failed. First failing seed: {first}.
    </p>
  );
}

function CoverageSummary({ of }: { of: Coverage }) {
  return (
    <section data-testid="coverage">
      <h2>Coverage</h2>
      <dl class="facts">
        <dt>checked</dt>
        <dd>{of.properties.join(", ") || "no property"}</dd>
        <dt>faults applied</dt>
        <dd>
          {exact(of.faults_applied)} of {exact(of.faults_planned)} planned
        </dd>
        <dt>handler calls</dt>
        <dd>{exact(of.events)}</dd>
        <dt>message orders</dt>
        <dd>{exact(of.message_orders)}</dd>
        {of.states.map(([name, values]) => [
          <dt key={name}>{name}</dt>,
          <dd key={`${name} values`}>{plural(values, "distinct value")}</dd>,
        ])}
        {of.assertions.map(([name, runs]) => [
          <dt key={name}>{name}</dt>,
          <dd key={`${name} runs`} class={runs === 0 ? "field-warning" : ""}>
            {runs === 0 ? "never reached" : `reached in ${plural(runs, "run")}`}
          </dd>,
        ])}
      </dl>
    </section>
  );
}

/**
 * Shows a count as "before → after" if shrinking reduced it, and otherwise only its current value.
 * Shrinking can increase the number of faults.
 */
function Pair({ name, of }: { name: string; of: [number, number] | undefined }) {
  if (!of?.some((size) => size > 0)) return null;
  return (
    <li data-pair={name}>
      {name} {of[1] < of[0] && <span class="number">{exact(of[0])} → </span>}
      <strong class="number">{exact(of[1])}</strong>
    </li>
  );
}

function Shrunk({ of, found }: { of: Shrinking; found: ShrunkFailure | null }) {
  return (
    <section>
      <h2>{found ? "Shrinking result" : "Shrinking…"}</h2>
      <ul class="shrink" data-testid="shrink" data-tries={of.tries}>
        <Pair name="faults" of={of.faults} />
        <Pair name="peers" of={of.peers} />
        <Pair name="messages" of={of.messages} />
        <li class="quiet">{plural(of.tries, "candidate")} tried</li>
      </ul>
    </section>
  );
}

function ShrunkSummary({ of }: { of: ShrunkFailure }) {
  const shrunkRoute = of.run && runRoute(of.run);
  // Reload the gallery, which now includes the shrunk experiment.
  useEffect(() => void loadExperiments(), [of.experiment]);
  return (
    <section data-testid="found" data-run={of.run ?? ""} data-event={of.event ?? ""}>
      <h2>Smallest failing case{of.row && `, from the row “${of.row}”`}</h2>
      <p class="found-text">{of.text}</p>
      <p>
        Saved as the experiment{" "}
        <button
          type="button"
          class="link"
          onClick={() => go({ at: "bench", experiment: of.experiment })}
        >
          {of.experiment}
        </button>{" "}
        <span class="quiet">({of.file})</span>, which fails with seed {of.seed}.
      </p>
      {shrunkRoute && (
        <p>
          <a class="primary" href={format(shrunkRoute)} data-testid="open-found">
            Open the failure
          </a>{" "}
          {of.event && <span class="quiet">to see the steps that cause it.</span>}
        </p>
      )}
    </section>
  );
}

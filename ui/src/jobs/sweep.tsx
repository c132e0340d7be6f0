// The result of a sweep: one parameter at several values, each run with every seed.

import { useState } from "preact/hooks";
import type { Job, Sweep, SweepPoint } from "../api/jobs";
import { kindColor } from "../graph/colors";
import { PlotFigure } from "../plot/figure";
import { inUnit } from "../plot/units";
import { theme } from "../state/preferences";
import { exact } from "../text/format";
import { replay } from "./start";
import { describeIncomplete, measureName, sweepPlot } from "./sweep-plot";

const STATISTICS = { mean: "mean", sd: "sd", min: "min", p50: "median", max: "max" } as const;

/** Maximum number of failing seeds that a row offers. */
const SEEDS_SHOWN = 5;

export function SweepResult({ job, of }: { job: Job; of: Sweep }) {
  const [chosen, setChosen] = useState<string | null>(null);
  const measure = chosen ?? of.measures[0] ?? "";
  return (
    <>
      {measure && (
        <>
          <label class="sweep-choice">
            Metric
            <select
              data-testid="sweep-measure"
              value={measure}
              onChange={(event) => setChosen(event.currentTarget.value)}
            >
              {of.measures.map((name) => (
                <option key={name} value={name}>
                  {measureName(name)}
                </option>
              ))}
            </select>
          </label>
          <PlotFigure
            id="sweep"
            height={300}
            data={sweepPlot(of, measure, kindColor(0, theme.value === "dark"))}
          />
          <p class="quiet">
            The line is the mean over the runs that have this metric, the band spans minimum to
            maximum, and each dot is one run.
          </p>
        </>
      )}
      <table class="figures-table sweep-table" data-testid="sweep-table">
        <thead>
          <tr>
            {[of.parameter, ...Object.values(STATISTICS), "measured", "runs"].map((head, i) => (
              <th scope="col" key={i}>
                {head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {of.points.map((point, i) => (
            <Row key={i} job={job} point={point} measure={measure} />
          ))}
        </tbody>
      </table>
      {job.csv && (
        <p>
          <a href={job.csv} download data-testid="sweep-csv">
            Save every run as CSV
          </a>
        </p>
      )}
    </>
  );
}

function Row({ job, point, measure }: { job: Job; point: SweepPoint; measure: string }) {
  const found = point.measures[measure];
  const changes = { [job.parameter ?? ""]: point.value };
  return (
    <tr data-point={String(point.value)}>
      <th scope="row">{String(point.value)}</th>
      {(Object.keys(STATISTICS) as (keyof typeof STATISTICS)[]).map((name) => (
        <td key={name} class="number" data-value={found?.[name]}>
          {found ? inUnit(found[name], found.unit) : "–"}
        </td>
      ))}
      <td class="number">
        {exact(found?.values.length ?? 0)} of {exact(point.runs)}
      </td>
      <td>
        <span class="lost">{describeIncomplete(point)}</span>
        {point.outcomes.completed === point.runs && "all completed"}
        {point.failing.slice(0, SEEDS_SHOWN).map((seed) => (
          <button
            type="button"
            class="plain"
            key={seed}
            title="Open this run"
            onClick={() => void replay(job, seed, changes)}
          >
            seed {seed}
          </button>
        ))}
        {point.error && <p class="quiet">{point.error.text}</p>}
      </td>
    </tr>
  );
}

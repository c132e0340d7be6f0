// The comparison view: several runs on a shared timeline, with thumbnails and tables.

import { useEffect, useMemo, useState } from "preact/hooks";
import { analysis, type Metrics } from "../api/analysis";
import { PlotFigure } from "../plot/figure";
import { runs as allRuns, loadRuns } from "../state/gallery";
import { usePolled } from "../state/polled";
import { theme } from "../state/preferences";
import { format, go, runRoute } from "../state/route";
import { formatDateTime, plural, span } from "../text/format";
import { ComparedRun } from "./compared-run";
import { FirstDifference, isFinal } from "./difference";
import { measures, overlay } from "./overlay";
import { RUNS_MAX, runColor, runDash, runLetter } from "./run-styles";
import { DifferingParameters, Totals } from "./tables";
import { RunThumbnail } from "./thumbnail";
import "../metrics/metrics.css";
import "./compare.css";
import { describeSize, withSeed } from "../text/sentences";

const WIDTH = 600;
const EVERY_MS = 2000;

export function CompareView({ runs }: { runs: string[] }) {
  useEffect(() => void loadRuns(), []);
  if (runs.length < 2)
    return (
      <div class="page-view" data-testid="compare">
        <h1>Compare runs</h1>
        <RunSelector runs={runs} />
        <p class="empty">Select two or more runs to see them on one timeline.</p>
      </div>
    );
  return <ComparisonBody key={runs.join(",")} ids={runs} />;
}

function ComparisonBody({ ids }: { ids: string[] }) {
  const known = usePolled(ids.join(","), (stop) => analysis.compare(ids, stop), EVERY_MS, isFinal);
  const haveEnded = known.value !== null && isFinal(known.value);
  const all = usePolled(
    `${ids.join(",")} ${haveEnded}`,
    (stop) => Promise.all(ids.map((id) => analysis.metrics(id, WIDTH, stop).catch(() => null))),
    EVERY_MS,
    () => haveEnded,
  );
  const metrics: (Metrics | null)[] = all.value ?? ids.map(() => null);
  const to = Math.max(0, ...metrics.map((one) => one?.to ?? 0));
  const [at, setAt] = useState<number | null>(null);
  const comparison = known.value;
  return (
    <div class="page-view" data-testid="compare">
      <h1>Compare {ids.length} runs</h1>
      <RunSelector runs={ids} />
      {(known.error ?? all.error) && (
        <p class="notice" role="alert">
          {known.error ?? all.error}
        </p>
      )}
      {!comparison && !known.error && <p class="empty">Comparing…</p>}
      {comparison && <DifferingParameters of={comparison} />}
      {comparison && <FirstDifference of={comparison} />}
      <Thumbnails ids={ids} at={at} to={to} move={setAt} />
      <Overlays all={metrics} ids={ids} at={at} move={setAt} />
      {comparison && <Totals of={comparison} />}
    </div>
  );
}

/** The list of compared runs, with controls to open, remove and add runs. */
function RunSelector({ runs }: { runs: string[] }) {
  const dark = theme.value === "dark";
  const known = allRuns.value ?? [];
  const others = known.filter((run) => !runs.includes(run.id) && !runs.includes(run.name));
  const set = (next: string[]) => go({ at: "compare", runs: next });
  return (
    <ul class="compare-runs" aria-label="Compared runs">
      {runs.map((id, index) => {
        const run = known.find((one) => one.id === id || one.name === id);
        return (
          <li key={id} data-run={id}>
            <svg width="26" height="8" aria-hidden="true">
              <line
                x1="0"
                x2="26"
                y1="4"
                y2="4"
                stroke={runColor(index, dark)}
                stroke-width="3"
                stroke-dasharray={runDash(index)}
              />
            </svg>
            <strong>{runLetter(index)}</strong>
            <a href={format(runRoute(id))}>{run?.title || run?.experiment || id}</a>
            {run && (
              <span class="quiet">
                {withSeed(describeSize(run), run)}, {formatDateTime(run.started)}
              </span>
            )}
            <button
              type="button"
              class="plain"
              aria-label={`Remove run ${runLetter(index)} from the comparison`}
              onClick={() => set(runs.filter((one) => one !== id))}
            >
              ×
            </button>
          </li>
        );
      })}
      {runs.length < RUNS_MAX && others.length > 0 && (
        <li>
          <select
            aria-label="Add a run"
            data-testid="compare-add"
            value=""
            onChange={(event) => set([...runs, event.currentTarget.value])}
          >
            <option value="">Add a run…</option>
            {others.slice(0, 200).map((run) => (
              <option key={run.id} value={run.id}>
                {run.title || run.experiment}, {withSeed(describeSize(run), run)},{" "}
                {formatDateTime(run.started)}
              </option>
            ))}
          </select>
        </li>
      )}
    </ul>
  );
}

interface AtProps {
  ids: string[];
  at: number | null;
  move: (t: number) => void;
}

/** A thumbnail of each run, and one scrubber that seeks them all. */
function Thumbnails({ ids, at, to, move }: AtProps & { to: number }) {
  const connections = useMemo(() => ids.map((id) => new ComparedRun(id)), []);
  useEffect(
    () => () => {
      for (const connection of connections) connection.close();
    },
    [],
  );
  useEffect(() => {
    // Debounce seeks while the scrubber is dragged.
    const timer = setTimeout(() => {
      for (const connection of connections) connection.seek(at);
    }, 100);
    return () => clearTimeout(timer);
  }, [at]);
  return (
    <section>
      <h2>At the same time</h2>
      <label class="compare-scrubber">
        <input
          type="range"
          min="0"
          max={to || 1}
          step={(to || 1) / 1000}
          value={at ?? to}
          data-testid="compare-scrubber"
          aria-label="Time in all runs"
          onInput={(event) => move(Number(event.currentTarget.value))}
        />
        <span class="number">{span(at ?? to)}</span>
      </label>
      <div class="compare-pictures">
        {connections.map((connection, index) => (
          <div key={connection.id} data-picture={runLetter(index)}>
            <h3>{runLetter(index)}</h3>
            <RunThumbnail of={connection} title={`Run ${runLetter(index)}`} />
          </div>
        ))}
      </div>
    </section>
  );
}

/** One plot per metric, with a curve for each run. */
function Overlays({ all, ids, at, move }: AtProps & { all: (Metrics | null)[] }) {
  const dark = theme.value === "dark";
  const list = measures(all);
  const names = ids.map((id) => {
    const run = allRuns.value?.find((one) => one.id === id || one.name === id);
    return run ? withSeed(run.experiment || run.name, run) : id;
  });
  const [more, setMore] = useState(false);
  const shown = more ? list : list.slice(0, 6);
  if (list.length === 0) return null;
  return (
    <section>
      <h2>On one timeline</h2>
      <div class="plots">
        {shown.map((measure) => (
          <PlotFigure
            key={measure.id}
            id={measure.id.replaceAll(/\W+/g, "-")}
            data={overlay(measure, all, names, dark)}
            cursor={at}
            onPick={move}
          />
        ))}
      </div>
      {list.length > 6 && (
        <button type="button" class="plain" aria-expanded={more} onClick={() => setMore(!more)}>
          {more ? "Show fewer metrics" : `Show ${plural(list.length - 6, "more metric")}`}
        </button>
      )}
    </section>
  );
}

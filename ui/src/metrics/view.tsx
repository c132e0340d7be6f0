// The metrics view: a run's time series, with the cursor that all views share.

import { signal } from "@preact/signals";
import { analysis, type Metrics } from "../api/analysis";
import { kindColor } from "../graph/colors";
import type { RunModel } from "../model/run";
import { HistogramFigure, PlotFigure } from "../plot/figure";
import { kindsBySlot } from "../state/colors";
import { cursor, seek } from "../state/cursor";
import { watchRun } from "../state/open-run";
import { usePolled } from "../state/polled";
import { theme } from "../state/preferences";
import { columns, type Direction, groupsOf, plotOf } from "./groups";
import "./metrics.css";
import { outOf } from "../text/format";

/** Number of time buckets per series. */
const WIDTH = 600;
const EVERY_MS = 1000;

const hidden = signal<ReadonlySet<string>>(new Set());

const direction = signal<Direction>("sent");
const DIRECTIONS: readonly Direction[] = ["sent", "delivered", "lost"];

function toggle(group: string): void {
  const next = new Set(hidden.peek());
  if (!next.delete(group)) next.add(group);
  hidden.value = next;
}

export function MetricsView({ model }: { model: RunModel }) {
  watchRun();
  const id = model.run.id;
  const isOver = () => model.run.state === "ended" && model.loading === null;
  const known = usePolled(
    `${id} ${model.run.state}`,
    (stop) => analysis.metrics(id, WIDTH, stop),
    EVERY_MS,
    isOver,
  );
  if (!known.value) return <p class="empty">{known.error ?? "Loading metrics…"}</p>;
  return (
    <div class="metrics" data-testid="metrics" data-series={known.value.series.length}>
      {known.error && (
        <p class="notice" role="alert">
          {known.error}
        </p>
      )}
      <Chooser of={known.value} run={id} />
      <Plots of={known.value} model={model} />
    </div>
  );
}

function Chooser({ of, run }: { of: Metrics; run: string }) {
  const shown = groupsOf(of, direction.value).map((group) => ({ id: group.id, name: group.title }));
  const names = [...shown, ...of.histograms.map((h) => ({ id: h.id, name: latencyTitle(h.name) }))];
  return (
    <div class="metrics-chooser" role="toolbar" aria-label="Plot options">
      <label class="sweep-choice">
        Per-kind plots show
        <select
          data-testid="metrics-direction"
          value={direction.value}
          onChange={(event) => {
            direction.value = event.currentTarget.value as Direction;
          }}
        >
          {DIRECTIONS.map((one) => (
            <option key={one} value={one}>
              {one}
            </option>
          ))}
        </select>
      </label>
      <details class="chips">
        <summary>
          {outOf(names.filter((one) => !hidden.value.has(one.id)).length, names.length, "plot")}
        </summary>
        {names.map(({ id, name }) => (
          <button
            type="button"
            key={id}
            class="chip"
            aria-pressed={!hidden.value.has(id)}
            onClick={() => toggle(id)}
          >
            {name}
          </button>
        ))}
      </details>
      <span class="grow" />
      <a
        class="plain"
        href={`/api/runs/${encodeURIComponent(run)}/metrics.csv`}
        download={`${run}-metrics.csv`}
        data-testid="metrics-csv"
      >
        Download CSV
      </a>
    </div>
  );
}

function latencyTitle(kind: string): string {
  return `Latency of ${kind || "messages"}`;
}

function Plots({ of, model }: { of: Metrics; model: RunModel }) {
  const x = columns(of);
  const dark = theme.value === "dark";
  const bySlot = kindsBySlot(model);
  const at = cursor.value?.t ?? null;
  const shown = groupsOf(of, direction.value).filter((group) => !hidden.value.has(group.id));
  const histograms = of.histograms.filter((h) => !hidden.value.has(h.id));
  if (shown.length + histograms.length === 0)
    return <p class="empty">All plots are hidden. Select one above.</p>;
  return (
    <div class="plots">
      {shown.map((group) => (
        <PlotFigure
          key={group.id}
          id={group.id.replaceAll(/\W+/g, "-")}
          data={plotOf(group, x, bySlot, dark)}
          cursor={at}
          onPick={seek}
        />
      ))}
      {histograms.map((histogram, i) => {
        const kind = bySlot.indexOf(histogram.name);
        return (
          <HistogramFigure
            key={histogram.id}
            of={{
              ...histogram,
              id: histogram.id.replaceAll(/\W+/g, "-"),
              name: latencyTitle(histogram.name),
            }}
            color={kindColor(kind >= 0 ? kind : i, dark)}
          />
        );
      })}
    </div>
  );
}

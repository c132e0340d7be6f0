// Converts a sweep into a plot of each point's mean and range over its seeds.

import type { MetricStats, Sweep, SweepPoint } from "../api/jobs";
import type { Curve, PlotData } from "../plot/model";

/** The axis is logarithmic if the largest value is at least this many times the smallest. */
const DECADES = 10;

/** Suffixes with which protocols indicate a metric's unit. */
const UNITS: Record<string, string> = {
  us: "µs",
  ms: "ms",
  kbit: "kbit/s",
  ppb: "parts per billion",
  min: "per minute",
};

/** Formats a metric name: messages_sent becomes "messages sent", and cost_us becomes "cost, µs". */
export function measureName(name: string): string {
  const [, what, ending] = /^(.+?)_(?:per_)?([a-z]+)$/.exec(name) ?? [];
  const unit = UNITS[ending ?? ""];
  return (what && unit ? `${what}, ${unit}` : name).replaceAll("_", " ");
}

/** Returns the points' x values, or their 1-based positions if any value is not numeric. */
export function xValues(of: Sweep): { x: number[]; named: boolean } {
  const numbers = of.points.map((point) => Number(point.value));
  const named = of.points.some(
    (point, i) => typeof point.value === "boolean" || !Number.isFinite(numbers[i]),
  );
  return { x: named ? of.points.map((_, i) => i + 1) : numbers, named };
}

/** Counts the runs of a point that have not completed: "2 violated, 1 not run". Empty if all have. */
export function describeIncomplete({ outcomes, runs, done }: SweepPoint): string {
  const parts: string[] = [];
  for (const [outcome, count] of Object.entries(outcomes))
    if (outcome !== "completed")
      parts.push(`${count} ${outcome === "time-limit" ? "at the time limit" : outcome}`);
  if (done < runs) parts.push(`${runs - done} not run`);
  return parts.join(", ");
}

/** Plots one metric over the points of a sweep, with its range over the seeds. */
export function sweepPlot(of: Sweep, name: string, color: string): PlotData {
  const { x, named } = xValues(of);
  const order = x.map((_, i) => i).sort((a, b) => (x[a] ?? 0) - (x[b] ?? 0));
  const at = (i: number): MetricStats | undefined => of.points[i]?.measures[name];
  const curve: Curve = {
    id: name,
    name: "mean over seeds",
    values: order.map((i) => at(i)?.mean ?? null),
    color,
    band: order.map((i) => {
      const measure = at(i);
      return measure ? ([measure.min, measure.max] as const) : null;
    }),
    dots: order.flatMap((i) => (at(i)?.values ?? []).map((value) => [x[i] ?? 0, value] as const)),
  };
  const sorted = order.map((i) => x[i] ?? 0);
  const warnings = of.points.map(describeIncomplete);
  const low = sorted[0] ?? 0;
  const unit = of.points
    .map((point) => point.measures[name]?.unit)
    .find((one) => one !== undefined);
  return {
    title: `${measureName(name)} by ${of.parameter}`,
    unit: unit ?? "",
    xName: of.parameter,
    xUnit: "",
    x: sorted,
    ...(named ? { xNames: of.points.map((point) => String(point.value)) } : {}),
    curves: [curve],
    warnings: order.map((i) => warnings[i] ?? ""),
    logX: !named && low > 0 && (sorted.at(-1) ?? 0) / low >= DECADES,
  };
}

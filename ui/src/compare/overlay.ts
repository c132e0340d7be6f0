// Plots the same metric of several runs on a shared time axis.

import type { Metrics, Series } from "../api/analysis";
import type { PlotData } from "../plot/model";
import { runColor, runDash, runLetter } from "./run-styles";

/** Number of sample intervals on the shared time axis. */
const SAMPLES = 600;

/** Returns every metric that any run has, ordered by priority and then by first appearance. */
export function measures(all: readonly (Metrics | null)[]): Series[] {
  const known = new Map<string, Series>();
  for (const metrics of all)
    for (const series of metrics?.series ?? [])
      if (!known.has(series.id)) known.set(series.id, series);
  return [...known.values()].sort((a, b) => weight(a) - weight(b));
}

/** Sort key: headline metrics first, then other totals, then per-kind metrics. */
function weight(series: Series): number {
  if (/^(sent|in_flight|latency|done)$|^target:.+:(median|met)$/.test(series.id)) return 0;
  return series.id.includes(":") ? 2 : 1;
}

/** Returns the value at time `t`, or null outside the run's time range. */
export function valueAt(of: Metrics, series: Series, t: number): number | null {
  if (t < of.from || t > of.to) return null;
  const index = Math.min(series.values.length - 1, Math.floor((t - of.from) / of.dt));
  return series.values[index] ?? null;
}

function titleOf(measure: Series): string {
  const rate = measure.kind === "rate" && measure.unit.endsWith("/s") ? " per second" : "";
  const noun = measure.unit === "messages/s" ? `messages ${measure.name}` : measure.name;
  return noun.charAt(0).toUpperCase() + noun.slice(1) + rate;
}

export function overlay(
  measure: Series,
  all: readonly (Metrics | null)[],
  names: readonly string[],
  dark: boolean,
): PlotData {
  const to = Math.max(0, ...all.map((metrics) => metrics?.to ?? 0));
  const x = Array.from({ length: SAMPLES + 1 }, (_, i) => (i * to) / SAMPLES);
  const curves = all.flatMap((metrics, index) => {
    const series = metrics?.series.find((one) => one.id === measure.id);
    if (!metrics || !series) return [];
    const dash = runDash(index);
    return {
      id: runLetter(index),
      name: `${runLetter(index)} ${names[index] ?? ""}`,
      values: x.map((t) => valueAt(metrics, series, t)),
      color: runColor(index, dark),
      ...(dash ? { dash } : {}),
    };
  });
  return {
    title: titleOf(measure),
    unit: measure.unit,
    xName: "time",
    xUnit: "s",
    x,
    curves,
    steps: measure.kind === "rate",
  };
}

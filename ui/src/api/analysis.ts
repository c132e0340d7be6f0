// API for results computed from runs: metrics and comparisons.

import { withoutUnmeasured } from "../model/message-metrics";
import type { Histogram } from "../plot/histogram";
import { request } from "./client";
import type { LogLine, Run } from "./types";

/** The time series of one metric. */
export interface Series {
  id: string;
  name: string;
  unit: string;
  /** Series in the same group share a plot. */
  group: string;
  kind: "rate" | "gauge" | "count";
  values: (number | null)[];
  peak: number | null;
  mean: number | null;
}

/** A run's metrics, with one value per interval of `dt` seconds. */
export interface Metrics {
  from: number;
  to: number;
  dt: number;
  series: Series[];
  histograms: Histogram[];
}

/** An aggregate metric, with one value per compared run. */
export interface Total {
  name: string;
  unit: string;
  values: (number | null)[];
  /** The metric's value in each run, divided by its value in the first run. */
  ratios: (number | null)[];
}

/** The first event at which two runs diverge. */
export interface Difference {
  n: number | null;
  t: number;
  left: LogLine | null;
  right: LogLine | null;
  before: LogLine[];
  same: number;
  aligned: "event by event" | "peer by peer";
}

export interface Comparison {
  runs: Run[];
  /** The names of the first run's hosts, by their numbers. */
  hosts: Record<number, string>;
  totals: Total[];
  difference: Difference | null;
  parameters: { name: string; values: unknown[] }[];
}

const of = (id: string) => `/api/runs/${encodeURIComponent(id)}`;

export const analysis = {
  metrics: (run: string, width: number, signal?: AbortSignal) =>
    request<Metrics>(`${of(run)}/metrics?width=${width}`, { signal: signal ?? null }).then(
      withoutUnmeasured,
    ),
  compare: (runs: string[], signal?: AbortSignal) =>
    request<Comparison>(`/api/compare?runs=${runs.map(encodeURIComponent).join(",")}`, {
      signal: signal ?? null,
    }),
};

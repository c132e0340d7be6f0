// API for results computed from runs: metrics, comparisons, seed explorations and sweeps.

import { withoutUnmeasured } from "../model/message-metrics";
import type { Histogram } from "../plot/histogram";
import { post, request } from "./client";
import type { LogLine, Mode, Outcome, Run, Value } from "./types";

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
  totals: Total[];
  difference: Difference | null;
  parameters: { name: string; values: unknown[] }[];
}

/** A job that runs one experiment with many seeds. */
export interface Exploration {
  job: string;
  experiment: string;
  state: "running" | "ended" | "stopped";
  seeds: [number, number];
  done: number;
  /** One letter per seed: `.` pending, `c` completed, `t` time limit, `v` violated, `f` failed, `s` stopped. */
  outcomes: string;
  failing: number[];
  shrink: Shrinking | null;
  found: ShrunkFailure | null;
  /** What the search covered. Present once all seeds have run. */
  summary?: Coverage | null;
  /** For a Compose file: how many rows of its table have run, and how many there are. */
  rows?: [done: number, all: number];
  /** Present once the search of a Compose file has ended. */
  table?: FaultTable | null;
  /** What its pass rests on, in sentences. */
  basis?: string[];
  error?: string | null;
  values?: Record<string, Value>;
  time_limit_s?: number | null;
}

/** What each fault does to each service. */
export interface FaultTable {
  seed: number;
  services: string[];
  /** The host of each service. */
  peers: (number | null)[];
  rows: FaultRow[];
  untried: string[];
  legend: string[];
}

export interface FaultRow {
  /** As the parameter `fault`, this text repeats the run. */
  fault: string;
  cells: {
    effect: "unaffected" | "recovers" | "restarts" | "never_recovers" | "unknown";
    text: string;
  }[];
  failure: string | null;
}

/** Progress of shrinking a failing run. Each pair is [original count, current count]. */
export interface Shrinking {
  tries: number;
  state: string;
  faults: [number, number];
  peers: [number, number];
  messages?: [number, number];
}

/** What a search covered: the properties checked, and statistics of the passing runs. */
export interface Coverage {
  seeds: number;
  branches: number;
  events: number;
  faults_planned: number;
  faults_applied: number;
  properties: string[];
  message_orders: number;
  states: [name: string, values: number][];
  assertions: [name: string, runs: number][];
}

/** The smallest failing run that was found. */
export interface ShrunkFailure {
  /** If it was found in the table, the fault of its row. */
  row?: string | null;
  seed: number;
  experiment: string;
  file: string;
  run: string | null;
  event: string | null;
  text: string;
}

/** Statistics of one metric over the seeds of a sweep point. */
export interface MetricStats {
  unit: string;
  mean: number;
  min: number;
  max: number;
  p50: number;
  sd: number;
  values: number[];
}

/** A job that runs an experiment for several values of one parameter. */
export interface Sweep {
  job: string;
  experiment: string;
  state: "running" | "ended" | "stopped";
  parameter: string;
  points: { value: Value; runs: number; done: number; measures: Record<string, MetricStats> }[];
  measures: string[];
  error?: string | null;
}

export interface JobSummary {
  link: string;
  job: string;
  kind: "explore" | "sweep";
  experiment: string;
  state: string;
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
  explore: (order: {
    experiment: string;
    values: Record<string, Value>;
    seeds: [number, number];
    time_limit_s?: number;
  }) => request<{ link: string }>("/api/explore", post(order)).then((a) => a.link),
  exploration: (job: string) => request<Exploration>(`/api/explore/${encodeURIComponent(job)}`),
  stopExploration: (job: string) =>
    request<unknown>(`/api/explore/${encodeURIComponent(job)}/stop`, post({})),
  sweep: (order: {
    experiment: string;
    values: Record<string, Value>;
    parameter: string;
    points: Value[];
    seeds: [number, number];
    as: Mode;
  }) => request<{ link: string }>("/api/sweeps", post(order)).then((a) => a.link),
  sweepOf: (job: string) => request<Sweep>(`/api/sweeps/${encodeURIComponent(job)}`),
  stopSweep: (job: string) =>
    request<unknown>(`/api/sweeps/${encodeURIComponent(job)}/stop`, post({})),
  jobs: () =>
    request<{ jobs: JobSummary[] }>("/api/jobs").then((a) =>
      a.jobs.map((job) => ({ ...job, job: job.link })),
    ),
};

const LETTERS: Record<string, Outcome | null> = {
  c: "completed",
  t: "time-limit",
  v: "violated",
  f: "failed",
  s: "stopped",
};

/** Returns the outcome for a letter of `Exploration.outcomes`, or null if the seed has not run. */
export function outcomeOf(letter: string): Outcome | null {
  return LETTERS[letter] ?? null;
}

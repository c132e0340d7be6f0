// API for jobs: the lab's counterparts of the commands `explore`, `run --sweep`, `verify` and `pack`.

import { post, request } from "./client";
import type { Mode, Outcome, Value } from "./types";

export type JobKind = "explore" | "sweep" | "verify" | "pack";

/** The options of a job's command. Those that are left out have the command's defaults. */
export interface JobRequest {
  experiment: string;
  /** The parameters that the user has set. */
  values: Record<string, Value>;
  seeds?: [number, number] | null;
  time_limit_s?: number | null;
  time_budget_s?: number | null;
  /** For a sweep: the parameter to vary, its values, and how to run them. */
  parameter?: string;
  points?: Value[];
  as?: Mode;
}

export interface JobSummary {
  job: string;
  kind: JobKind;
  experiment: string;
  state: "running" | "ended" | "stopped";
  verdict: "passed" | "failed" | "inconclusive" | null;
}

export interface Job extends JobSummary, Omit<JobRequest, "parameter" | "points">, Partial<Sweep> {
  progress: { done: number; total: number | null; text: string };
  stopping: boolean;
  error: string | null;
  /** The result, as the terminal prints it. */
  lines: string[];
  found: SavedFailure | null;
  table?: FaultTable | null;
  /** The URL of a sweep's runs, once it is over. */
  csv: string | null;
}

/** A failing run that a job has saved as an experiment. */
export interface SavedFailure {
  experiment: string;
  file: string;
  /** The name of its recording. */
  run: string | null;
  /** Whether its shrinking has ended early. */
  cut_short?: boolean;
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
    effect:
      | "unaffected"
      | "unchecked"
      | "fails_requests"
      | "recovers"
      | "restarts"
      | "never_recovers"
      | "unknown";
    text: string;
  }[];
  failure: string | null;
}

/** The runs of an experiment for several values of one parameter. */
export interface Sweep {
  parameter: string;
  points: SweepPoint[];
  measures: string[];
}

export interface SweepPoint {
  value: Value;
  runs: number;
  done: number;
  outcomes: Partial<Record<Outcome, number>>;
  /** The seeds of the runs that did not complete. */
  failing: number[];
  error?: { seed: number; text: string };
  measures: Record<string, MetricStats>;
}

/** Statistics of one metric over the runs of a point that have it. */
export interface MetricStats {
  unit: string;
  mean: number;
  min: number;
  max: number;
  p50: number;
  sd: number;
  values: number[];
}

const PATHS = { explore: "explore", sweep: "sweeps", verify: "verify", pack: "pack" };

export const isJobKind = (text: string): text is JobKind => Object.hasOwn(PATHS, text);

const urlOf = (kind: JobKind, job: string) => `/api/${PATHS[kind]}/${encodeURIComponent(job)}`;

export const jobs = {
  start: (kind: JobKind, order: JobRequest) =>
    request<{ job: string }>(`/api/${PATHS[kind]}`, post(order)).then((answer) => answer.job),
  list: () => request<{ jobs: JobSummary[] }>("/api/jobs").then((answer) => answer.jobs),
  one: (kind: JobKind, job: string) => request<Job>(urlOf(kind, job)),
  stop: ({ kind, job }: Job) => request<unknown>(`${urlOf(kind, job)}/stop`, post({})),
};

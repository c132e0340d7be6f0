// Manual fault injection, branching and saving. Faults have the same format here as in a run's plan.

import { post, request } from "./client";
import type { Param, Value } from "./types";

/** A duration, as serialized in a plan. */
export interface Span {
  secs: number;
  nanos: number;
}

export function secondsOf(span: Span): number {
  return span.secs + span.nanos / 1e9;
}

/** Selects a subset of a run's peers. */
export type Peers =
  | "all"
  | { numbers: number[] }
  | { share: { from: number; to: number } }
  /** In a plan returned by the lab, `peers` lists the selected peers unless there are too many. */
  | { random: { count: number; draw: number; peers?: number[] } };

/** Link conditions other than base latency. */
export interface Conditions {
  loss: number;
  duplication: number;
  reordering: number;
  reordering_by: Span;
  delay: Span;
  bandwidth: number | null;
  upload?: number | null;
}

export type Parameter =
  | { count: number }
  | { number: number }
  | { flag: boolean }
  | { text: string }
  | { span: Span }
  /** A parameter's per-peer values, run-length encoded and starting at peer 1. */
  | { per_peer: [number, number][] };

export type DiskFault =
  | "copy"
  | { roll_back: { detected: boolean } }
  | { lose_tail: { commits: number } }
  | { lose_pending: { writes: number } }
  | "corrupt"
  | "fill"
  | "free";

/** An action in a plan: a fault, a repair or a client request. */
export type Fault =
  | "heal"
  | "drop_in_flight"
  | "wait"
  | { intercept: { messages: { from: Peers; to: Peers; kind: string | null }; action: unknown } }
  | { partition: { groups: Peers[] } }
  | { cut: { from: Peers; to: Peers; both: boolean } }
  | { link: { from: Peers; to: Peers; conditions: Conditions | null } }
  | { conditions: Conditions }
  | { crash: { peers: Peers } }
  | { restart: { peers: Peers; disk: "kept" | "lost" } }
  | { kill: { peers: Peers } }
  | { shutdown: { peers: Peers } }
  | { reset_connections: { peers: Peers } }
  | { forget_connections: { peers: Peers } }
  | { recreate: { peers: Peers } }
  | { disk: { peers: Peers; fault: DiskFault } }
  | { pause: { peers: Peers } }
  | { resume: { peers: Peers } }
  | { slow: { peers: Peers; by: Span } }
  | { clock: { peers: Peers; offset_ns: number; drift_ppm: number } }
  | { nat: { peers: Peers; kind: string; timeout: Span } }
  | { sessions: { timeout: Span } }
  | { file_system: "default" | "strict" }
  | { host_format: number }
  | { first_start: "durable" | "fresh" | "mixed" }
  | { stress: "never" | "sometimes" | "always" }
  | { convergence: Span }
  | { retime: number }
  | { final_reads: { peers: Peers; within: Span } }
  | { shared_start: { until: Span; seeds: number } }
  | { event_limit: { events: number } }
  | { fault_point: { peers: Peers; name: string } }
  | { reseed: { peers: Peers; seed: number } }
  | { await_ready: { peers: Peers } }
  | { set_command: { peers: Peers; command: string[] } }
  | { strike: { peers: Peers; site: string; strike: Strike } }
  | { join: { peers: Peers } }
  | { request: { peers: Peers; text: string } }
  | { set: { parameters: Record<string, Parameter> } };

export interface Timed {
  at: Span;
  fault: Fault;
}

/** Where a branch starts and how it differs from its parent. */
export interface BranchRequest {
  at_s?: number;
  event?: string;
  faults: Fault[];
  values: Record<string, Value>;
  speed: string;
  record: boolean;
  time_limit_s?: number;
}

const runUrl = (run: string) => `/api/runs/${encodeURIComponent(run)}`;

/** Injects faults into a live run at one instant. The lab adds them to the plan at the returned time. */
export function inject(run: string, faults: Fault[]): Promise<{ at_s: number; text: string }> {
  return request(`${runUrl(run)}/faults`, post({ fault: faults[0], more: faults.slice(1) }));
}

/** Returns the parameters that a branch of the run may change. */
export function branchParameters(run: string): Promise<Param[]> {
  return request<{ parameters: Param[] }>(`${runUrl(run)}/branch`).then(
    (answer) => answer.parameters,
  );
}

/** Starts a run that replays its parent up to the branch point and then continues independently. */
export function branch(run: string, order: BranchRequest): Promise<string> {
  return request<{ run: string }>(`${runUrl(run)}/branch`, post(order)).then(
    (answer) => answer.run,
  );
}

/** Saves a run, including manual faults, as an experiment that reproduces it. */
export function save(
  run: string,
  as: { name: string; title?: string; overwrite?: boolean },
): Promise<{ name: string; file: string; source: string }> {
  return request(`${runUrl(run)}/save`, post(as));
}

/** What happens to a host at a site. */
export type Strike =
  | "fail"
  | { stall: Span }
  | { slow: Span }
  | { freeze: Span }
  | { fill_disk: Span }
  | { flip_bit: number }
  | { truncate: number };

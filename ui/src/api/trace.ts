// API for querying a recorded trace: space-time diagram, search and statecharts.

import { request } from "./client";
import type { LogLine } from "./types";

/** An event in the space-time diagram. Empty fields may be omitted. */
export type TraceEvent = Pick<LogLine, "id" | "t" | "peer" | "kind" | "name"> & Partial<LogLine>;

/** [send event, delivery or drop event, from, to, send time, end time, kind, lost, bytes] */
export type MessageRow = [
  sent: string,
  end: string | null,
  from: number,
  to: number,
  t0: number,
  t1: number | null,
  kind: string,
  lost: boolean | number,
  bytes: number,
];

interface SpacetimeBase {
  /** The time range covered, in seconds. */
  from: number;
  to: number;
  /** Number of events in the time range, counting only the peers that are shown. */
  total: number;
  /** Number of events in the range, including those at hidden peers. */
  total_all?: number;
  /** The peer of each row, from top to bottom, ordered to keep arrows short. */
  peers: number[];
  /** Number of peers omitted because of the row limit. */
  hidden_peers: number;
  /** Number of peers omitted because they had no events. */
  quiet_peers: number;
  /** A sample of the messages, or all of them if `detail` is set. */
  messages: MessageRow[];
  /** Number of messages returned. */
  shown?: number;
  /** Total number of messages in the range. */
  of?: number;
}

/** A time range of a run: individual events, or counts per column if there are too many. */
export type Spacetime =
  | (SpacetimeBase & { detail: true; events: TraceEvent[] })
  | (SpacetimeBase & {
      detail: false;
      columns: number;
      rows: [number, number[]][];
      /** Rare events, which are listed individually even when others are aggregated. */
      marks?: TraceEvent[];
      marks_of?: number;
    });

export interface SpacetimeQuery {
  from?: number;
  to?: number;
  /** Number of columns to use if events are aggregated into counts. */
  width: number;
  peers?: readonly number[] | null;
  rows: number;
  fold: boolean;
  limit: number;
}

/** Search results: single events, or pairs for a two-event pattern. */
export interface SearchResults {
  events: LogLine[];
  matches: [LogLine, LogLine | null][];
  more: boolean;
  /** The value to pass as `after` to fetch the next page of results. */
  next: string | null;
  scanned: number;
}

/** A trace search. Omitted filters match every event. */
export interface SearchQuery {
  kind?: string;
  text?: string;
  /** A pattern of one or two events, such as "sent push then delivered digest within 500ms". */
  pattern?: string;
  after?: string;
  limit?: number;
}

export interface ChartState {
  name: string;
  parent: string | null;
  /** Number of peers in this state at the requested time. */
  peers_now: number;
}

export interface ChartTransition {
  from: string | null;
  to: string | null;
  count: number;
  /** The message kinds and timers that triggered this transition, and how often each did. */
  triggers: [name: string, count: number][];
}

/** The statechart reported by the peers of one community. */
export interface Chart {
  name: string;
  initial: string | null;
  states: ChartState[];
  transitions: ChartTransition[];
}

/** A run's statecharts, and each peer's active states at the requested time. */
export interface Charts {
  charts: Chart[];
  peers: Record<string, [chart: string, state: string][]>;
}

function query(of: Record<string, unknown>): string {
  const parts = new URLSearchParams();
  for (const [key, value] of Object.entries(of))
    if (value !== undefined && value !== null && value !== "") parts.set(key, String(value));
  return parts.toString();
}

function get<T>(run: string, verb: string, of: Record<string, unknown>, signal?: AbortSignal) {
  const path = `/api/runs/${encodeURIComponent(run)}/${verb}?${query(of)}`;
  return request<T>(path, { signal: signal ?? null });
}

export const trace = {
  spacetime: (run: string, of: SpacetimeQuery, signal?: AbortSignal) =>
    get<Spacetime>(run, "spacetime", { ...of, fold: of.fold ? 1 : 0 }, signal),
  search: (run: string, of: SearchQuery, signal?: AbortSignal) =>
    get<SearchResults>(run, "search", { ...of }, signal),
  chart: (run: string, of: { name?: string; t?: number }, signal?: AbortSignal) =>
    get<Charts>(run, "chart", of, signal),
};

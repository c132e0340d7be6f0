// API for a run's timeline and for its state at a given time.

import { request } from "./client";
import type { HostState, OutputPage } from "./hosts";
import type { LogLine, Run } from "./types";

export type MarkKind =
  "fault" | "crash" | "restart" | "target" | "note" | "violated" | "done" | "health";

/** A notable event on the timeline. */
export interface Mark {
  t: number;
  kind: MarkKind;
  /** The peer number, or 0 if the marker applies to the whole run. */
  peer: number;
  name: string;
  text: string;
  event: string | null;
}

/** A run's activity over time, aggregated into columns (time buckets) of equal duration. */
export interface Timeline {
  from: number;
  to: number;
  live: boolean;
  recorded: boolean;
  /** Whether a part of the recording has yet to be read, so that this timeline is incomplete. */
  loading: boolean;
  /** Total number of recorded events. */
  total: number;
  /** Whether any peer has entered a state of a statechart. */
  has_states: boolean;
  /** Number of peers that are down at the end of the run, or null until then. */
  down: number | null;
  /** Column width, in seconds of run time. */
  dt: number;
  /** Message counts per column. */
  sent: number[];
  delivered: number[];
  dropped: number[];
  /** Number of peers that have finished by the end of each column. */
  done: number[];
  /** Number of targets that have been met by the end of each column. */
  met: number[];
  marks: Mark[];
  /** Number of markers omitted because the timeline has too many. */
  marks_hidden: number;
}

/** A generic tree representation of a value of any type. */
export type Tree =
  | { type: "struct"; name: string; fields: [string, Tree][] }
  | { type: "map"; entries: [string, Tree][]; more: number }
  | { type: "list"; items: Tree[]; more: number }
  | { type: "leaf"; text: string };

/** A message, timer or request that a peer has yet to handle. */
export interface Pending {
  /** When the input is due, in seconds of run time. Null if it is already queued at the peer. */
  at: number | null;
  what: "message" | "timer" | "request";
  from: number | null;
  kind: string;
  text: string;
  bytes: number;
}

/** The state of a simulated peer at one point in time. */
export interface PeerState {
  peer: number;
  t: number;
  event: string | null;
  up: boolean;
  status: string;
  clock: { offset_ns: number; drift_ppm: number };
  state: Tree;
  /** The state before the peer handled its most recent input. */
  before: Tree | null;
  /** Paths of the fields that differ between `before` and `state`, such as `known.3`. */
  changed: string[];
  timers: Pending[];
  timers_more: number;
  /** Messages in flight to the peer. */
  inbox: Pending[];
  inbox_more: number;
  /** Inputs queued while the peer is paused or slow. */
  waiting: Pending[];
  waiting_more: number;
  disk: {
    entries: { key: string; value: string; bytes: number; durable: boolean }[];
    bytes: number;
    more: number;
  };
}

export interface MessageBody {
  event: LogLine;
  text: string;
  /** The serialized message, hex-encoded. */
  bytes: string;
  length: number;
  source: "re-executed" | "recorded";
}

/** The causal past and future of an event. */
export interface Cone {
  event: LogLine;
  past: { peers: [number, number][]; events: number };
  future: { peers: [number, number][]; events: number };
  /** The causal chain from the originating operation or periodic timer to the event. */
  path: LogLine[];
}

/** Why a run failed. */
export interface Explanation {
  /** The violated property, or null if the run failed with an error or hit its time limit. */
  property: string | null;
  event: string | null;
  peers: number[];
  html: string;
  /** The delivery that did the damage, if one is known. */
  cause: string | null;
  /** The time of the fault without which the run passes. */
  turning_point_s: number | null;
}

/** Delivery statistics for the messages from one peer to another. */
export interface LinkStats {
  sent: number;
  delivered: number;
  lost: number;
  /** Latency of the delivered messages. If there are very many, only the most recent are measured. */
  took: { measured: number; least_s: number; median_s: number; most_s: number } | null;
}

export interface SearchQuery {
  kind?: string;
  name?: string;
  text?: string;
  peer?: number;
  other?: number;
  /** Matches only the direct effects of this event. */
  cause?: string;
  from?: number;
  to?: number;
  after?: string;
  limit?: number;
}

const runUrl = (run: string) => `/api/runs/${encodeURIComponent(run)}`;

function query(parts: Record<string, string | number | undefined>): string {
  const query = new URLSearchParams();
  for (const [key, value] of Object.entries(parts))
    if (value !== undefined && value !== "") query.set(key, String(value));
  return query.toString();
}

const abortable = (signal?: AbortSignal): RequestInit => ({ signal: signal ?? null });

export const recording = {
  timeline: (run: string, width: number, signal?: AbortSignal) =>
    request<Timeline>(`${runUrl(run)}/timeline?${query({ width })}`, abortable(signal)),
  state: (run: string, at: { peer: number; t?: number; event?: string }, signal?: AbortSignal) =>
    request<PeerState>(`${runUrl(run)}/state?${query(at)}`, abortable(signal)),
  host: (run: string, at: { peer: number; t: number }, signal?: AbortSignal) =>
    request<HostState>(`${runUrl(run)}/host?${query(at)}`, abortable(signal)),
  output: (run: string, at: { peer: number; skip: number }, signal?: AbortSignal) =>
    request<OutputPage>(`${runUrl(run)}/output?${query(at)}`, abortable(signal)),
  message: (run: string, event: string, signal?: AbortSignal) =>
    request<MessageBody>(`${runUrl(run)}/message?${query({ event })}`, abortable(signal)),
  cone: (run: string, event: string, signal?: AbortSignal) =>
    request<Cone & { origin: number }>(
      `${runUrl(run)}/cone?${query({ event })}`,
      abortable(signal),
    ).then(({ origin, ...cone }): Cone => ({ ...cone, path: cone.path.slice(origin) })),
  failure: (run: string) =>
    request<{ violations: Explanation[]; outcome: Explanation | null }>(
      `${runUrl(run)}/failure`,
    ).then(({ violations, outcome }) => (outcome ? [outcome] : violations)),
  reportUrl: (run: string) => `${runUrl(run)}/report.html`,
  events: (run: string, ids: readonly string[], signal?: AbortSignal) =>
    request<{ events: LogLine[] }>(
      `${runUrl(run)}/events?${query({ ids: ids.join(",") })}`,
      abortable(signal),
    ).then((answer) => answer.events),
  link: (run: string, at: { from: number; to: number; t?: number }, signal?: AbortSignal) =>
    request<{ there: LinkStats; back: LinkStats }>(
      `${runUrl(run)}/link?${query(at)}`,
      abortable(signal),
    ),
  search: (run: string, wanted: SearchQuery, signal?: AbortSignal) =>
    request<{ events: LogLine[]; more: boolean; scanned: number }>(
      `${runUrl(run)}/search?${query({ ...wanted })}`,
      abortable(signal),
    ),
};

/** Fetches an event, with retries: the recording of a run in progress lags by about a second. */
export async function fetchRecordedEvent(run: Run, id: string, signal: AbortSignal) {
  for (let tries = run.state === "ended" ? 1 : 6; ; tries--) {
    const [line] = await recording.events(run.id, [id], signal);
    if (line || tries === 1) return line;
    await new Promise((done) => setTimeout(done, 400));
  }
}

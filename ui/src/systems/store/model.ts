// Tracks a running store from successive status polls: each replica's progress and its rates per second.

import { type Cell, compareStreams, type Row, type UpdateStream } from "../replicas/model";
import type { Availability, ReplicaStatus, StreamStatus } from "./api";

/** How long rate samples are kept. */
export const WINDOW_MS = 180_000;
/** Minimum time range drawn, so that the first few seconds do not fill the chart. */
const SPAN_MIN_MS = 30_000;
/** Maximum number of samples per replica: one per second of the window, plus some slack. */
const SAMPLES_MAX = 200;
/** Polls closer together than this update the progress but not the rates. */
const APART_MS = 500;
/**
 * Number of consecutive polls that must find a replica waiting at a barrier before it is shown as
 * blocked. Most barriers are too brief to be worth showing.
 */
const STOPS_SHOWN = 2;
/** How long the restart notice stays on a replica's row. */
const FRESH_MS = 60_000;

/** The counters that are shown as rates. */
export const COUNTERS = ["gossip_sent", "gossip_received", "executed", "queries"] as const;
export type Counter = (typeof COUNTERS)[number];

/** A replica's per-second rates over the interval that ends at `at`. Unknown rates are null. */
export interface RateSample {
  at: number;
  rates: Record<Counter, number | null>;
}

/** A replica's displayed status. A spare has no data and serves no calls until it is added. */
export type DisplayStatus =
  | "not reached"
  | "spare"
  | "offline"
  | "overloaded"
  | "isolated"
  | "catching up"
  | "out of touch"
  | "stopped"
  | "online";

export interface StoreRow extends Row {
  reached: boolean;
  state: DisplayStatus;
  /** Whether the replica rejects calls because it is not a member or has no state. */
  fenced: boolean;
  /** Number of updates that the replica must still execute to reach its catch-up target. */
  behind: number;
  waiting: number;
  /** The time of the last successful poll, or null. */
  seen: number | null;
  /** The time of a recently detected restart, or null. */
  restartedAt: number | null;
  /** The latest rates. */
  now: RateSample["rates"] | null;
  /** The rate samples of the last `WINDOW_MS`, oldest first. */
  samples: readonly RateSample[];
}

/** The state of a store at the latest poll. */
export interface StoreState {
  at: number;
  streams: UpdateStream[];
  rows: StoreRow[];
  /** The primary (which orders forced updates) that most replicas report, or null if none does. */
  primary: number | null;
}

const UNKNOWN: RateSample["rates"] = {
  ...{ gossip_sent: null, gossip_received: null },
  ...{ executed: null, queries: null },
};

interface ReplicaHistory {
  status: ReplicaStatus | null;
  at: number | null;
  reached: boolean;
  /** Whether the replica was a member according to the last poll that reported it. */
  member: boolean;
  /** Number of consecutive polls at which the replica was blocked at a barrier. */
  stops: number;
  /** The previous status and its time: the baseline from which the next rates are computed. */
  counted: { status: ReplicaStatus; at: number } | null;
  restartedAt: number | null;
  /** The catch-up target: the store's update count per stream when this replica came back. */
  goal: Map<string, number> | null;
  samples: RateSample[];
}

export class StoreHistory {
  private readonly histories = new Map<number, ReplicaHistory>();
  private order: number[] = [];
  private at = 0;

  /** Adds the statuses from a poll that was sent at `sentAt`, in milliseconds. */
  record(sentAt: number, replicas: readonly ReplicaStatus[]): void {
    this.at = sentAt;
    this.order = [...new Set(replicas.map(({ replica }) => replica))].sort((a, b) => a - b);
    for (const replica of this.histories.keys())
      if (!this.order.includes(replica)) this.histories.delete(replica);
    const most = maxReceived(replicas.flatMap((one) => (isActiveMember(one) ? one.lines : [])));
    for (const status of replicas) this.remember(sentAt, status, most);
  }

  /** Marks all replicas as unreachable, so that no rate is computed across the outage. */
  pause(): void {
    for (const history of this.histories.values())
      Object.assign(history, { reached: false, counted: null });
  }

  private remember(sentAt: number, status: ReplicaStatus, most: Map<string, number>): void {
    const at = sentAt + (status.after_ms ?? 0);
    const history = this.histories.get(status.replica) ?? newHistory();
    this.histories.set(status.replica, history);
    // Reset the history of a replica that has been added or removed.
    const isMember = status.member ?? history.member;
    if (isMember !== history.member) Object.assign(history, newHistory(), { member: isMember });
    if (!status.reached) {
      history.reached = false;
      history.counted = null;
      note(history, { at, rates: UNKNOWN });
      return;
    }
    const before = history.status;
    history.stops = status.stopped ? history.stops + 1 : 0;
    const restarted = before !== null && COUNTERS.some((key) => status[key] < before[key]);
    if (restarted) history.restartedAt = at;
    if (restarted) history.counted = null;
    // A replica must catch up if it restarted, became reachable again, or was fenced when first seen.
    const isBack = before === null ? status.fenced : !history.reached;
    if (restarted || isBack) history.goal = most;
    if (history.goal && remainingUpdates(status, history.goal) === 0) history.goal = null;
    count(history, status, at);
    Object.assign(history, { status, at, reached: true });
  }

  /** Returns the store's current state, with the last known status of unreachable replicas. */
  now(): StoreState | null {
    if (this.order.length === 0) return null;
    const histories = this.order.map((replica) => [replica, this.histories.get(replica)] as const);
    const status = histories.flatMap(([, history]) => (history?.member && history.status) || []);
    const streams = streamsOf(status.flatMap((one) => one.lines));
    const rows = histories.map(([replica, history]) =>
      rowOf(replica, history ?? newHistory(), streams, this.at),
    );
    return { at: this.at, streams, rows, primary: primaryOf(status) };
  }
}

/** Returns the time range of the sparklines, which grows with the available samples. */
export function spanOf({ at, rows }: StoreState): number {
  const first = Math.min(at, ...rows.map(({ samples }) => samples[0]?.at ?? at));
  return Math.min(WINDOW_MS, Math.max(SPAN_MIN_MS, at - first));
}

function newHistory(): ReplicaHistory {
  const nothing = { status: null, at: null, counted: null, restartedAt: null, goal: null };
  return { ...nothing, reached: false, member: true, stops: 0, samples: [] };
}

/** Returns whether a replica's status counts toward the store's progress. */
const isActiveMember = ({ reached, member }: ReplicaStatus) => reached && member !== false;

function count(history: ReplicaHistory, status: ReplicaStatus, at: number): void {
  const { counted } = history;
  if (counted && at - counted.at < APART_MS) return;
  const rates = counted ? ratesOf(counted.status, status, (at - counted.at) / 1000) : UNKNOWN;
  note(history, { at, rates });
  history.counted = { status, at };
}

function note({ samples }: ReplicaHistory, sample: RateSample): void {
  samples.push(sample);
  while (samples.length > SAMPLES_MAX || (samples[0]?.at ?? sample.at) < sample.at - WINDOW_MS)
    samples.shift();
}

/** Returns the store's name for a stream: `1`, `1.3fa` for a later incarnation, or `F` for forced updates. */
function streamKey({ replica, forced, incarnation }: StreamStatus): string {
  if (forced) return "F";
  const suffix = incarnation === 0 ? "" : `.${incarnation.toString(16)}`;
  return `${replica ?? "gone"}${suffix}`;
}

/** Returns whether a vector-clock entry counts retired replica incarnations instead of updates. */
const isRetiredCounter = ({ replica, forced, incarnation }: StreamStatus) =>
  replica === null && !forced && incarnation === 1;

function maxReceived(streams: readonly StreamStatus[]): Map<string, number> {
  const most = new Map<string, number>();
  for (const stream of streams) {
    if (isRetiredCounter(stream)) continue;
    const slot = streamKey(stream);
    most.set(slot, Math.max(most.get(slot) ?? 0, stream.held));
  }
  return most;
}

function streamsOf(status: readonly StreamStatus[]): UpdateStream[] {
  const streams = new Map<string, UpdateStream>();
  for (const [slot, most] of maxReceived(status)) {
    const of = status.find((stream) => streamKey(stream) === slot);
    const replica = slot === "F" ? null : String(of?.replica ?? "a removed replica");
    const incarnation = of?.incarnation ? of.incarnation.toString(16) : null;
    if (most > 0) streams.set(slot, { slot, replica, incarnation, most });
  }
  return [...streams.values()].sort(compareStreams);
}

/** Returns how many updates a replica must still execute to reach `goal`. */
function remainingUpdates(status: ReplicaStatus, goal: ReadonlyMap<string, number>): number {
  const executed = new Map(status.lines.map((stream) => [streamKey(stream), stream.executed]));
  let sum = 0;
  for (const [slot, most] of goal) sum += Math.max(0, most - (executed.get(slot) ?? 0));
  return sum;
}

function ratesOf(a: ReplicaStatus, b: ReplicaStatus, seconds: number): RateSample["rates"] {
  const of = (key: Counter) => (b[key] - a[key]) / seconds;
  return {
    ...{ gossip_sent: of("gossip_sent"), gossip_received: of("gossip_received") },
    ...{ executed: of("executed"), queries: of("queries") },
  };
}

function rowOf(
  peer: number,
  history: ReplicaHistory,
  streams: readonly UpdateStream[],
  now: number,
): StoreRow {
  const { status, reached, samples } = history;
  const cells: Cell[] = streams.map(({ slot }) => {
    const stream = status?.lines.find((one) => streamKey(one) === slot);
    return { held: stream?.held ?? 0, executed: stream?.executed ?? 0 };
  });
  const service: Availability = status?.service ?? "online";
  const behind = history.goal && status ? remainingUpdates(status, history.goal) : 0;
  const fenced = status?.fenced ?? false;
  const isFresh = history.restartedAt !== null && now - history.restartedAt < FRESH_MS;
  return {
    ...{ peer, cells, service, reached, behind, fenced, silent: status === null },
    ...{ member: history.member, state: displayStatusOf(history, behind) },
    ...{ log: status?.log ?? null, calls: status?.sessions ?? null, waiting: status?.waiting ?? 0 },
    ...{ seen: history.at, restartedAt: isFresh ? history.restartedAt : null },
    ...{ now: reached ? (samples.at(-1)?.rates ?? null) : null, samples },
  };
}

function displayStatusOf(
  { member, reached, status, stops }: ReplicaHistory,
  behind: number,
): DisplayStatus {
  if (!member) return "spare";
  if (!reached || status === null) return "not reached";
  if (status.service !== "online") return status.service ?? "online";
  if (behind > 0 || status.fenced) return "catching up";
  if (status.out_of_touch) return "out of touch";
  return stops >= STOPS_SHOWN ? "stopped" : "online";
}

function primaryOf(status: readonly ReplicaStatus[]): number | null {
  const votes = new Map<number, number>();
  for (const { primary } of status)
    if (primary !== null) votes.set(primary, (votes.get(primary) ?? 0) + 1);
  const [most] = [...votes].sort((a, b) => b[1] - a[1]);
  return most?.[0] ?? null;
}

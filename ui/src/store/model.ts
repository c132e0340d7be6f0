// Tracks a running store from successive status polls: each replica's progress and its rates per second.

import type { LineTold, ReplicaTold, Service } from "../api/stores";
import { before, type Cell, type Line, type Row } from "../replicas/model";

/** Length of the rate history. */
export const WINDOW_MS = 180_000;
/** Minimum time range drawn, so that the first few seconds do not fill the chart. */
const SPAN_MIN_MS = 30_000;
/** Maximum number of samples per replica: one per second of the window, plus some slack. */
const LOOKS_MAX = 200;
/** Polls closer together than this update the progress but not the rates. */
const APART_MS = 500;
/** Barriers are usually brief, so a replica is shown as blocked only after this many consecutive polls. */
const STOPS_SHOWN = 2;
/** How long a restart is mentioned. */
const FRESH_MS = 60_000;

/** The counters that are shown as rates. */
export const COUNTERS = ["gossip_sent", "gossip_received", "executed", "queries"] as const;
export type Counter = (typeof COUNTERS)[number];

/** A replica's rates per second over the interval that ends at `at`. Null where unknown. */
export interface Look {
  at: number;
  rates: Record<Counter, number | null>;
}

/** A replica's displayed status. A spare has no data and serves no calls until it is added. */
export type Standing =
  | "not reached"
  | "spare"
  | "offline"
  | "overloaded"
  | "catching up"
  | "out of touch"
  | "stopped"
  | "online";

export interface StoreRow extends Row {
  reached: boolean;
  standing: Standing;
  /** Rejects calls because it does not have a member's state. */
  fenced: boolean;
  /** Number of updates it must still execute to reach the others' position at the time it returned. */
  behind: number;
  waiting: number;
  /** The times of the last successful poll and of a recently detected restart, or null. */
  seen: number | null;
  again: number | null;
  /** The latest rates, and the samples in the window, oldest first. */
  now: Look["rates"] | null;
  looks: readonly Look[];
}

/** The state of a store at the latest poll. */
export interface StoreNow {
  at: number;
  lines: Line[];
  rows: StoreRow[];
  /** The primary for forced updates according to most replicas, or null if none reports one. */
  primary: number | null;
}

const UNKNOWN: Look["rates"] = {
  ...{ gossip_sent: null, gossip_received: null },
  ...{ executed: null, queries: null },
};

interface Memory {
  /** The last status received. */
  told: ReplicaTold | null;
  at: number | null;
  reached: boolean;
  /** The last known membership. */
  member: boolean;
  /** Number of consecutive polls at which it was blocked at a barrier. */
  stops: number;
  /** The baseline status for the next rates, and its time. */
  counted: { told: ReplicaTold; at: number } | null;
  again: number | null;
  /** The catch-up target per stream: the others' position at the time it returned. */
  goal: Map<string, number> | null;
  looks: Look[];
}

export class Watch {
  private readonly memories = new Map<number, Memory>();
  private order: number[] = [];
  private at = 0;

  /** Adds the statuses from a poll that was sent at `asked`, in milliseconds. */
  take(asked: number, replicas: readonly ReplicaTold[]): void {
    this.at = asked;
    this.order = [...new Set(replicas.map(({ replica }) => replica))].sort((a, b) => a - b);
    for (const replica of this.memories.keys())
      if (!this.order.includes(replica)) this.memories.delete(replica);
    const most = mostOf(replicas.flatMap((one) => (isIn(one) ? one.lines : [])));
    for (const told of replicas) this.remember(asked, told, most);
  }

  /** Marks all replicas as unreachable. Rates restart afterwards, and returning replicas must catch up. */
  pause(): void {
    for (const memory of this.memories.values())
      Object.assign(memory, { reached: false, counted: null });
  }

  private remember(asked: number, told: ReplicaTold, most: Map<string, number>): void {
    const at = asked + (told.after_ms ?? 0);
    const memory = this.memories.get(told.replica) ?? newMemory();
    this.memories.set(told.replica, memory);
    // A membership change invalidates the replica's history.
    const isMember = told.member ?? memory.member;
    if (isMember !== memory.member) Object.assign(memory, newMemory(), { member: isMember });
    if (!told.reached) {
      memory.reached = false;
      memory.counted = null;
      note(memory, { at, rates: UNKNOWN });
      return;
    }
    const before = memory.told;
    memory.stops = told.stopped ? memory.stops + 1 : 0;
    const restarted = before !== null && COUNTERS.some((key) => told[key] < before[key]);
    if (restarted) memory.again = at;
    if (restarted) memory.counted = null;
    // A replica that restarts, returns or first appears fenced must catch up with the others.
    const isBack = before === null ? told.fenced : !memory.reached;
    if (restarted || isBack) memory.goal = most;
    if (memory.goal && lacking(told, memory.goal) === 0) memory.goal = null;
    count(memory, told, at);
    Object.assign(memory, { told, at, reached: true });
  }

  /** Returns the store's current state, with the last known status of unreachable replicas. */
  now(): StoreNow | null {
    if (this.order.length === 0) return null;
    const memories = this.order.map((replica) => [replica, this.memories.get(replica)] as const);
    const told = memories.flatMap(([, memory]) => (memory?.member && memory.told) || []);
    const lines = linesOf(told.flatMap((one) => one.lines));
    const rows = memories.map(([replica, memory]) =>
      rowOf(replica, memory ?? newMemory(), lines, this.at),
    );
    return { at: this.at, lines, rows, primary: primaryOf(told) };
  }
}

/** Returns the time range of the sparklines, which grows with the available samples. */
export function spanOf({ at, rows }: StoreNow): number {
  const first = Math.min(at, ...rows.map(({ looks }) => looks[0]?.at ?? at));
  return Math.min(WINDOW_MS, Math.max(SPAN_MIN_MS, at - first));
}

function newMemory(): Memory {
  const nothing = { told: null, at: null, counted: null, again: null, goal: null };
  return { ...nothing, reached: false, member: true, stops: 0, looks: [] };
}

/** Returns whether a replica's status counts toward the store's progress. */
const isIn = ({ reached, member }: ReplicaTold) => reached && member !== false;

/** Adds a rate sample for the interval since the previous one. */
function count(memory: Memory, told: ReplicaTold, at: number): void {
  const { counted } = memory;
  if (counted && at - counted.at < APART_MS) return;
  const rates = counted ? ratesOf(counted.told, told, (at - counted.at) / 1000) : UNKNOWN;
  note(memory, { at, rates });
  memory.counted = { told, at };
}

function note({ looks }: Memory, look: Look): void {
  looks.push(look);
  while (looks.length > LOOKS_MAX || (looks[0]?.at ?? look.at) < look.at - WINDOW_MS) looks.shift();
}

/** Returns the store's name for a stream: `1`, `1.3fa` for a later incarnation, or `F` for forced updates. */
function slotOf({ replica, forced, incarnation }: LineTold): string {
  if (forced) return "F";
  const life = incarnation === 0 ? "" : `.${incarnation.toString(16)}`;
  return `${replica ?? "gone"}${life}`;
}

/** Identifies the entry that counts retired streams instead of updates. */
const isEnded = ({ replica, forced, incarnation }: LineTold) =>
  replica === null && !forced && incarnation === 1;

function mostOf(lines: readonly LineTold[]): Map<string, number> {
  const most = new Map<string, number>();
  for (const line of lines) {
    if (isEnded(line)) continue;
    const slot = slotOf(line);
    most.set(slot, Math.max(most.get(slot) ?? 0, line.held));
  }
  return most;
}

function linesOf(told: readonly LineTold[]): Line[] {
  const lines = new Map<string, Line>();
  for (const [slot, most] of mostOf(told)) {
    const of = told.find((line) => slotOf(line) === slot);
    const replica = slot === "F" ? null : String(of?.replica ?? "a removed replica");
    const life = of?.incarnation ? of.incarnation.toString(16) : null;
    if (most > 0) lines.set(slot, { slot, replica, life, most });
  }
  return [...lines.values()].sort(before);
}

/** Returns the number of updates of a catch-up target that a replica has not executed. */
function lacking(told: ReplicaTold, goal: ReadonlyMap<string, number>): number {
  const executed = new Map(told.lines.map((line) => [slotOf(line), line.executed]));
  let sum = 0;
  for (const [slot, most] of goal) sum += Math.max(0, most - (executed.get(slot) ?? 0));
  return sum;
}

function ratesOf(a: ReplicaTold, b: ReplicaTold, seconds: number): Look["rates"] {
  const of = (key: Counter) => (b[key] - a[key]) / seconds;
  return {
    ...{ gossip_sent: of("gossip_sent"), gossip_received: of("gossip_received") },
    ...{ executed: of("executed"), queries: of("queries") },
  };
}

function rowOf(peer: number, memory: Memory, lines: readonly Line[], now: number): StoreRow {
  const { told, reached, looks } = memory;
  const cells: Cell[] = lines.map(({ slot }) => {
    const line = told?.lines.find((one) => slotOf(one) === slot);
    return { held: line?.held ?? 0, executed: line?.executed ?? 0 };
  });
  const service: Service = told?.service ?? "online";
  const behind = memory.goal && told ? lacking(told, memory.goal) : 0;
  const fenced = told?.fenced ?? false;
  const isFresh = memory.again !== null && now - memory.again < FRESH_MS;
  return {
    ...{ peer, cells, service, reached, behind, fenced, silent: told === null },
    ...{ member: memory.member, standing: standingOf(memory, behind) },
    ...{ log: told?.log ?? null, calls: told?.sessions ?? null, waiting: told?.waiting ?? 0 },
    ...{ seen: memory.at, again: isFresh ? memory.again : null },
    ...{ now: reached ? (looks.at(-1)?.rates ?? null) : null, looks },
  };
}

function standingOf({ member, reached, told, stops }: Memory, behind: number): Standing {
  if (!member) return "spare";
  if (!reached || told === null) return "not reached";
  if (told.service !== "online") return told.service ?? "online";
  if (behind > 0 || told.fenced) return "catching up";
  if (told.out_of_touch) return "out of touch";
  return stops >= STOPS_SHOWN ? "stopped" : "online";
}

function primaryOf(told: readonly ReplicaTold[]): number | null {
  const votes = new Map<number, number>();
  for (const { primary } of told)
    if (primary !== null) votes.set(primary, (votes.get(primary) ?? 0) + 1);
  const [most] = [...votes].sort((a, b) => b[1] - a[1]);
  return most?.[0] ?? null;
}

// Converts a space-time response into drawable data: rows for peers, arrows for messages, markers for events.

import type { Spacetime, TraceEvent } from "../api/trace";

/** A message between two rows. */
export interface Arrow {
  /** The ids of the send event and of the delivery or drop event. */
  sent: string;
  end: string | null;
  from: number;
  to: number;
  /** Row indices, or -1 for a peer without a row. */
  fromRow: number;
  toRow: number;
  t0: number;
  /** The end time. Estimated for a lost message; for one in flight, the end of the loaded range. */
  t1: number;
  /** The message kind's name and its index in the run. */
  name: string;
  kind: number;
  /** The message's outcome. It can be "unknown" if the receiver is not shown. */
  outcome: "delivered" | "lost" | "in flight" | "unknown";
  bytes: number;
}

/** An event on its peer's row. */
export interface Mark {
  event: TraceEvent;
  row: number;
  /** The event's position in its peer's sequence of events. */
  count: number;
}

/** Event counts in columns of equal duration. */
export interface Density {
  columns: number;
  rows: (readonly number[])[];
  /** The largest count. */
  peak: number;
}

export interface Scene {
  from: number;
  to: number;
  peers: readonly number[];
  rowOf: ReadonlyMap<number, number>;
  arrows: readonly Arrow[];
  /** The markers in time order. If events are aggregated, only rare events have one. */
  marks: readonly Mark[];
  /** The markers of each row. */
  byRow: readonly (readonly Mark[])[];
  byId: ReadonlyMap<string, Mark>;
  density: Density | null;
  total: number;
  /** Number of messages drawn between rows. */
  shown: number;
  /** Total number of messages in the range. */
  of: number;
  /** Number of messages drawn as short arrows because their sender or receiver is hidden. */
  stubs: number;
  hidden: number;
  quiet: number;
}

const COUNT_BITS = 40n;

export function peerOf(event: string): number {
  return Number(BigInt(event) >> COUNT_BITS);
}

/** Extracts the per-peer sequence number from an event id. */
export function countOf(event: string): number {
  return Number(BigInt.asUintN(40, BigInt(event)));
}

export function eventAt(peer: number, count: number): string {
  return String((BigInt(peer) << COUNT_BITS) | BigInt(count));
}

/** Builds the scene for a response. `kinds` lists the run's message kinds by index. */
export function sceneOf(answer: Spacetime, kinds: readonly string[]): Scene {
  const rowOf = new Map(answer.peers.map((peer, row) => [peer, row]));
  const between = arrowsOf(answer, rowOf, kinds);
  const stubs = answer.detail ? stubsOf(answer.events, rowOf, kinds) : [];
  const marks = marksOf(answer.detail ? answer.events : (answer.marks ?? []), rowOf);
  const byRow: Mark[][] = answer.peers.map(() => []);
  for (const mark of marks) byRow[mark.row]?.push(mark);
  const { from, to, peers, total } = answer;
  return {
    ...{ from, to, peers, rowOf, marks, byRow, total },
    arrows: [...between, ...stubs],
    byId: new Map(marks.map((mark) => [mark.event.id, mark])),
    density: answer.detail ? null : densityOf(answer.columns, answer.rows, rowOf),
    shown: answer.shown ?? between.length,
    of: answer.of ?? between.length,
    stubs: stubs.length,
    hidden: answer.hidden_peers,
    quiet: answer.quiet_peers,
  };
}

function marksOf(events: readonly TraceEvent[], rowOf: ReadonlyMap<number, number>): Mark[] {
  const marks: Mark[] = [];
  for (const event of events) {
    const row = rowOf.get(event.peer);
    if (row !== undefined) marks.push({ event, row, count: countOf(event.id) });
  }
  return marks.sort((a, b) => a.event.t - b.event.t || a.row - b.row || a.count - b.count);
}

function arrowsOf(
  answer: Spacetime,
  rowOf: ReadonlyMap<number, number>,
  kinds: readonly string[],
): Arrow[] {
  const numbers = new Map(kinds.map((name, number) => [name, number]));
  const typical = medianLatency(answer);
  return answer.messages.map(([sent, end, from, to, t0, t1, name, lost, bytes]) => {
    const outcome = lost ? "lost" : t1 === null ? "in flight" : "delivered";
    // A loss is recorded at send time, so give its arrow the slope of a typical delivery.
    const ended = outcome === "lost" ? Math.max(t1 ?? t0, t0 + typical) : (t1 ?? answer.to);
    return {
      ...{ sent, end, from, to, t0, name, outcome, bytes },
      fromRow: rowOf.get(from) ?? -1,
      toRow: rowOf.get(to) ?? -1,
      t1: ended,
      kind: numbers.get(name) ?? kinds.length,
    };
  });
}

/** Builds short arrows for the messages whose sender or receiver is hidden. */
function stubsOf(
  events: readonly TraceEvent[],
  rowOf: ReadonlyMap<number, number>,
  kinds: readonly string[],
): Arrow[] {
  const lost = new Map<string, string>();
  for (const event of events)
    if (event.kind === "dropped" && event.cause) lost.set(event.cause, event.id);
  const stubs: Arrow[] = [];
  for (const { id, t, peer, kind, name, other, cause, bytes = 0 } of events) {
    if (!other || rowOf.has(other) || !rowOf.has(peer)) continue;
    if (kind !== "sent" && kind !== "delivered") continue;
    const leaves = kind === "sent";
    const end = leaves ? (lost.get(id) ?? null) : id;
    stubs.push({
      ...{ sent: leaves ? id : (cause ?? id), end, name, bytes, t0: t, t1: t },
      ...{ from: leaves ? peer : other, to: leaves ? other : peer },
      fromRow: leaves ? (rowOf.get(peer) ?? -1) : -1,
      toRow: leaves ? -1 : (rowOf.get(peer) ?? -1),
      kind: kinds.indexOf(name) < 0 ? kinds.length : kinds.indexOf(name),
      outcome: lost.has(id) ? "lost" : leaves ? "unknown" : "delivered",
    });
  }
  return stubs;
}

/** Returns the median latency in seconds. */
function medianLatency(answer: Spacetime): number {
  const flights: number[] = [];
  for (const [, , , , t0, t1, , lost] of answer.messages)
    if (!lost && t1 !== null) flights.push(t1 - t0);
  flights.sort((a, b) => a - b);
  return flights[flights.length >> 1] ?? (answer.to - answer.from) / 40;
}

function densityOf(
  columns: number,
  rows: readonly [number, number[]][],
  rowOf: ReadonlyMap<number, number>,
): Density {
  const counts: number[][] = Array.from({ length: rowOf.size }, () => []);
  let peak = 1;
  for (const [peer, of] of rows) {
    const row = rowOf.get(peer);
    if (row === undefined) continue;
    counts[row] = of;
    for (const count of of) if (count > peak) peak = count;
  }
  return { columns, rows: counts, peak };
}

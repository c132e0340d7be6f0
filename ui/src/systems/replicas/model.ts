// Derives each replica's progress from its gauges. For each update stream, a replica reports how
// many updates it has received (its replica timestamp) and how many it has executed (its value
// timestamp).

import type { Gauges } from "../../model/gauges";

/** An update stream: the updates that one incarnation of a replica accepted, or the forced updates. */
export interface UpdateStream {
  /** The stream's key: `1`, `1.3fa` for a later incarnation of replica 1, or `F` for forced updates. */
  slot: string;
  /** The originating replica, or null for forced updates. */
  replica: string | null;
  /** The incarnation, or null for the first. */
  incarnation: string | null;
  /** The most updates of this stream that any member has received. */
  most: number;
}

/** A replica's progress in one stream. */
export interface Cell {
  held: number;
  executed: number;
}

/** The service states other than online. A replica reports each as a gauge. */
const SWITCHED_OFF = ["offline", "overloaded", "isolated"] as const;

/** The progress of one replica. */
export interface Row {
  peer: number;
  /** The replica's progress in each update stream, in the order of `Replicas.streams`. */
  cells: Cell[];
  /** Size of the replica's update log, or null if not reported. */
  log: number | null;
  /** Size of the replica's call table, or null if not reported. */
  calls: number | null;
  /** The last reported service state. */
  service: "online" | (typeof SWITCHED_OFF)[number];
  /** Whether the replica has reported nothing since it started. */
  silent: boolean;
  /** False for a spare or a removed replica. */
  member: boolean;
}

export interface Replicas {
  streams: UpdateStream[];
  rows: Row[];
}

const HELD = "replica timestamp ";
const EXECUTED = "value timestamp ";
const FORCED = "F";
/** The key of the vector-clock entry that counts retired replica incarnations, not updates. */
const RETIRED = "E";

function isReplica(names: ReadonlySet<string>): boolean {
  if (names.has("log") && names.has("calls")) return true;
  for (const name of names) if (name.startsWith(HELD) || name.startsWith(EXECUTED)) return true;
  return false;
}

/** Returns whether any peer of the run reports replication progress. */
export function hasReplicas(gauges: Gauges): boolean {
  return gauges.sources().some(([, names]) => isReplica(names));
}

/** Returns the progress of all replicas at the cursor. */
export function replicasOf(gauges: Gauges): Replicas {
  const peers = gauges.sources().filter(([, names]) => isReplica(names));
  const slots = new Set<string>();
  for (const [, names] of peers)
    for (const name of names) {
      const slot = slotOf(name);
      if (slot !== null && slot !== RETIRED) slots.add(slot);
    }
  const members = peers.map(([peer]) => peer).filter((peer) => isMember(gauges.of(peer)));
  for (const slot of slots)
    if (members.some((peer) => isRetired(gauges.of(peer), slot))) slots.delete(slot);
  const candidates = [...slots].map((slot) => ({
    ...streamOf(slot),
    most: Math.max(0, ...members.map((peer) => cellOf(gauges.of(peer), slot).held)),
  }));
  // Omit streams that are empty at every member: they start after the cursor or have been retired.
  const streams = candidates.filter(({ most }) => most > 0).sort(compareStreams);
  return { streams, rows: peers.map(([peer]) => rowOf(peer, gauges.of(peer), streams)) };
}

/**
 * Whether a replica has retired an update stream, which it reports as a count of 0. A replica that
 * is down may still report the old count.
 */
const isRetired = (values: ReadonlyMap<string, number>, slot: string) =>
  values.get(HELD + slot) === 0;

/** Whether a replica is a member. Spares and removed replicas report `member` as 0. */
const isMember = (values: ReadonlyMap<string, number>) => values.get("member") !== 0;

function slotOf(name: string): string | null {
  const prefix = [HELD, EXECUTED].find((prefix) => name.startsWith(prefix));
  return prefix === undefined ? null : name.slice(prefix.length);
}

function streamOf(slot: string): Omit<UpdateStream, "most"> {
  if (slot === FORCED) return { slot, replica: null, incarnation: null };
  const [replica = slot, incarnation = null] = slot.split(".");
  return { slot, replica, incarnation };
}

/** Orders streams by replica and then by incarnation, with forced updates last. */
export function compareStreams(a: UpdateStream, b: UpdateStream): number {
  if (a.replica === null || b.replica === null)
    return Number(a.replica === null) - Number(b.replica === null);
  const byReplica = a.replica.localeCompare(b.replica, "en", { numeric: true });
  return byReplica || (a.incarnation ?? "").localeCompare(b.incarnation ?? "", "en");
}

function cellOf(values: ReadonlyMap<string, number>, slot: string): Cell {
  const executed = values.get(EXECUTED + slot) ?? 0;
  // Count executed updates as received, because a snapshot advances both counts at once.
  return { held: Math.max(values.get(HELD + slot) ?? 0, executed), executed };
}

function rowOf(
  peer: number,
  values: ReadonlyMap<string, number>,
  streams: readonly UpdateStream[],
): Row {
  const cells = streams.map(({ slot }) => cellOf(values, slot));
  const service = SWITCHED_OFF.find((state) => values.get(state)) ?? "online";
  return {
    ...{ peer, cells, service, silent: values.size === 0 },
    ...{ log: values.get("log") ?? null, calls: values.get("calls") ?? null },
    member: isMember(values),
  };
}

/** Replication lag across the members. */
export interface Lag {
  /** Number of updates that at least one replica has received. */
  all: number;
  /** Each replica that is missing updates, with their number. */
  missing: [peer: number, updates: number][];
  /** Each replica that has received updates but not yet executed them, with their number. */
  pending: [peer: number, updates: number][];
}

/** Computes the replication lag, ignoring replicas that are not members. */
export function lagOf({ streams, rows }: Replicas): Lag {
  const all = streams.reduce((sum, { most }) => sum + most, 0);
  const missing: Lag["missing"] = [];
  const pending: Lag["pending"] = [];
  for (const { peer, cells } of rows.filter(({ member }) => member)) {
    const held = cells.reduce((sum, cell) => sum + cell.held, 0);
    const executed = cells.reduce((sum, cell) => sum + cell.executed, 0);
    if (held < all) missing.push([peer, all - held]);
    if (executed < held) pending.push([peer, held - executed]);
  }
  return { all, missing, pending };
}

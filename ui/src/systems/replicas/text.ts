// Text that describes replication progress.

import { exact, plural } from "../../text/format";
import type { Cell, Lag, UpdateStream } from "./model";

type Label = (peer: number) => string;

export function streamTitle({ replica, incarnation }: UpdateStream): string {
  if (replica === null) return "forced updates";
  // A removed replica has a description instead of a number.
  const title = `updates from ${/^\d+$/.test(replica) ? `replica ${replica}` : replica}`;
  return incarnation === null ? title : `${title}, incarnation ${incarnation}`;
}

/** Number of characters of an incarnation id kept in short names. */
const INCARNATION_CHARS = 4;

/** Returns a stream's short name: "3", "3.ab12" or "forced". */
export function streamName({ replica, incarnation }: UpdateStream): string {
  if (replica === null) return "forced";
  return incarnation === null ? replica : `${replica}.${incarnation.slice(0, INCARNATION_CHARS)}`;
}

/** Describes a replica's progress in one stream: "received 5 of 7, executed 3". */
export function cellSentence(cell: Cell, most: number): string {
  if (cell.held === 0 && most === 0) return "no updates yet";
  const received = `received ${exact(cell.held)} of ${exact(most)}`;
  return cell.held === 0 ? received : `${received}, executed ${exact(cell.executed)}`;
}

/** Maximum number of replicas listed individually. */
const NAMED_MAX = 4;

/** Summarizes the lag: either "12 updates, executed at all 3 replicas." or the replicas that are behind. */
export function lagSentence(lag: Lag, replicas: number, label: Label): string {
  if (lag.all === 0) return "no replica has an update yet.";
  const updates = plural(lag.all, "update");
  if (lag.missing.length === 0 && lag.pending.length === 0)
    return `${updates}, executed at ${replicas === 1 ? "the only replica" : `all ${exact(replicas)} replicas`}.`;
  const parts = [
    ...describeLagging(lag.missing, label, "is missing", "are missing updates"),
    ...describeLagging(lag.pending, label, "has yet to execute", "have updates to execute"),
  ];
  return `${updates}; ${parts.join("; ")}.`;
}

function describeLagging(
  of: readonly (readonly [peer: number, updates: number])[],
  label: Label,
  one: string,
  many: string,
): string[] {
  if (of.length > NAMED_MAX) return [`${exact(of.length)} replicas ${many}`];
  return of.map(([peer, updates]) => `replica ${label(peer)} ${one} ${exact(updates)}`);
}

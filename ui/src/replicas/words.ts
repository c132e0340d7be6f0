// Text that describes replication progress.

import { exact, plural } from "../words/format";
import type { Cell, Gap, Line } from "./model";

type Label = (peer: number) => string;

/** Returns a stream's column header. */
export function lineTitle({ replica, life }: Line): string {
  if (replica === null) return "forced updates";
  // A removed replica has a description instead of a number.
  const title = `updates from ${/^\d+$/.test(replica) ? `replica ${replica}` : replica}`;
  return life === null ? title : `${title}, incarnation ${life}`;
}

/** Number of characters of an incarnation id kept in short names. */
const LIFE_SHORT = 4;

/** Returns a stream's short name: "3", "3.ab12" or "forced". */
export function lineName({ replica, life }: Line): string {
  if (replica === null) return "forced";
  return life === null ? replica : `${replica}.${life.slice(0, LIFE_SHORT)}`;
}

/** "received 5 of 7, executed 3" */
export function cellSentence(cell: Cell, most: number): string {
  if (cell.held === 0 && most === 0) return "no updates yet";
  const received = `received ${exact(cell.held)} of ${exact(most)}`;
  return cell.held === 0 ? received : `${received}, executed ${exact(cell.executed)}`;
}

/** Maximum number of replicas listed individually. */
const NAMED_MAX = 4;

/** Summarizes the lag: either "12 updates, executed at all 3 replicas." or the replicas that are behind. */
export function gapSentence(gap: Gap, replicas: number, label: Label): string {
  if (gap.all === 0) return "no replica has an update yet.";
  const updates = plural(gap.all, "update");
  if (gap.missing.length === 0 && gap.pending.length === 0)
    return `${updates}, executed at ${replicas === 1 ? "the only replica" : `all ${exact(replicas)} replicas`}.`;
  const parts = [
    ...listed(gap.missing, label, "is missing", "are missing updates"),
    ...listed(gap.pending, label, "has yet to execute", "have updates to execute"),
  ];
  return `${updates}; ${parts.join("; ")}.`;
}

function listed(
  of: readonly (readonly [peer: number, updates: number])[],
  label: Label,
  one: string,
  many: string,
): string[] {
  if (of.length > NAMED_MAX) return [`${exact(of.length)} replicas ${many}`];
  return of.map(([peer, updates]) => `replica ${label(peer)} ${one} ${exact(updates)}`);
}

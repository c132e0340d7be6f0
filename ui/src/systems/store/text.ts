// Text that describes a running store.

import { exact, plural } from "../../text/format";
import type { ServiceInfo } from "../services/api";
import { ago } from "../services/text";
import type { StoreRow } from "./model";

/** Labels for the states whose internal name is not the standard term. */
const LABELS: Partial<Record<StoreRow["state"], string>> = {
  "not reached": "unreachable",
  "out of touch": "lease expired",
  stopped: "blocked",
};

/**
 * Returns a replica's status label. An online replica is labelled "up", to avoid repeating the
 * label of the "Online" switch next to it.
 */
export function statusText({ state }: StoreRow): string {
  return state === "online" ? "up" : (LABELS[state] ?? state);
}

/** Returns the details shown with a replica's status, if any. */
export function detailText(row: StoreRow, now: number, primary: number | null): string {
  const parts = row.peer === primary ? ["primary"] : [];
  if (!row.reached)
    parts.push(row.seen === null ? "no answer" : `last seen ${ago(now - row.seen)}`);
  else if (row.state === "offline") parts.push("rejects calls, but gossips");
  else if (row.state === "isolated") parts.push("does not gossip");
  else if (row.behind > 0) parts.push(`${plural(row.behind, "update")} behind`);
  else if (row.state === "stopped") parts.push("waiting at a barrier");
  else if (row.fenced || row.state === "out of touch") parts.push("rejects calls");
  else if (row.restartedAt !== null) parts.push(`restarted ${ago(now - row.restartedAt)}`);
  return parts.join(" · ");
}

/** Formats a rate, or returns "" if it is unknown. */
export function formatRate(value: number | null): string {
  if (value === null) return "";
  return value < 10 ? `${value === 0 ? "0" : value.toFixed(1)}/s` : `${exact(Math.round(value))}/s`;
}

/** Describes the status changes between two polls, for screen readers. */
export function describeChanges(
  before: readonly StoreRow[] | null,
  now: readonly StoreRow[],
): string | null {
  if (before === null) return null;
  const was = new Map(before.map((row) => [row.peer, row.state]));
  const changed = now.filter((row) => was.has(row.peer) && was.get(row.peer) !== row.state);
  if (changed.length === 0) return null;
  return changed.map(changeSentence).join(" ");
}

function changeSentence({ peer, state }: StoreRow): string {
  if (state === "out of touch") return `The lease of replica ${peer} has expired.`;
  return `Replica ${peer} is ${state === "spare" ? "a spare" : (LABELS[state] ?? state)}.`;
}

/** Names the member replicas that have never reported a status and so are not in the summary. */
export function unknownSentence(members: readonly StoreRow[]): string {
  const silent = members.filter((row) => row.silent).map(({ peer }) => peer);
  if (silent.length === 0) return "";
  return `No status from ${silent.length === 1 ? "replica" : "replicas"} ${silent.join(", ")}.`;
}

export function spareText({ reached, fenced }: StoreRow): string {
  if (!reached) return "not responding";
  return fenced ? "has no data until it is added" : "removed, but not yet aware of it";
}

/** Returns the command that adds a spare. It needs `--server` unless this is the machine's only store. */
export function addCommand(replica: number, address: string, all: readonly ServiceInfo[]): string {
  const here = all.filter(({ kind, pid }) => kind === "store" && pid !== null);
  const isOnly = here.length === 1 && here[0]?.addresses.includes(address);
  return `rumormill store add ${replica}${isOnly ? "" : ` --server http://${address}`}`;
}

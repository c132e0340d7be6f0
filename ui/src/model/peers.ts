// The state of a run's peers, in flat arrays because there can be 20,000 of them.

import type { PeerRow, TargetCell } from "../api/types";

/** Peer status codes, as defined by the lab. */
export const Status = { Waiting: 0, Up: 1, Crashed: 2, Paused: 3, Stopped: 4 } as const;

const STATUS_LABELS = ["waiting", "up", "crashed", "paused", "stopped"] as const;

export function statusLabel(status: number): string {
  return STATUS_LABELS[status] ?? "unknown";
}

/** Returns a peer's mean progress over its targets from 0 to 1, or -1 if it has none. */
export function progressOf(targets: readonly TargetCell[]): number {
  if (targets.length === 0) return -1;
  let sum = 0;
  for (const [, current, goal] of targets) sum += goal <= 0 ? 1 : Math.min(1, current / goal);
  return sum / targets.length;
}

const NONE: readonly never[] = [];

/** All peers, indexed by peer number (1 to `size`). */
export class Peers {
  size: number;
  status: Uint8Array;
  done: Uint8Array;
  /** Each peer's progress toward its targets, from 0 to 1, or -1 if it has none. */
  progress: Float32Array;
  pid: Uint32Array;
  /** Number of peers with each status, indexed by `Status`. */
  readonly statusCount: number[];
  doneCount = 0;
  private readonly targetCells: (readonly TargetCell[])[] = [];
  private readonly communityLists: (readonly number[])[] = [];
  private readonly labels = new Map<number, string>();

  constructor(size: number) {
    this.size = size;
    this.status = new Uint8Array(size + 1);
    this.done = new Uint8Array(size + 1);
    this.progress = new Float32Array(size + 1).fill(-1);
    this.pid = new Uint32Array(size + 1);
    this.statusCount = [size, 0, 0, 0, 0];
  }

  /** Grows the arrays for peers that join dynamically. */
  grow(size: number): void {
    if (size <= this.size) return;
    const wider = new Peers(size);
    for (const of of ["status", "done", "progress", "pid"] as const) wider[of].set(this[of]);
    const { status, done, progress, pid } = wider;
    this.bump(0, size - this.size);
    Object.assign(this, { size, status, done, progress, pid });
  }

  /** Updates a peer. Rows for unknown peers are ignored. */
  apply([id, status, done, targets, communities, pid]: PeerRow): void {
    if (!(id >= 1 && id <= this.size)) return;
    this.bump(this.status[id] ?? 0, -1);
    this.bump(status, 1);
    this.doneCount += (done ? 1 : 0) - (this.done[id] ?? 0);
    this.status[id] = status;
    this.done[id] = done ? 1 : 0;
    this.progress[id] = progressOf(targets);
    this.pid[id] = pid;
    this.targetCells[id] = targets;
    this.communityLists[id] = communities;
  }

  private bump(status: number, by: number): void {
    this.statusCount[status] = (this.statusCount[status] ?? 0) + by;
  }

  targets(id: number): readonly TargetCell[] {
    return this.targetCells[id] ?? NONE;
  }

  communities(id: number): readonly number[] {
    return this.communityLists[id] ?? NONE;
  }

  /** Sets a label to show instead of a peer's number, such as an external program's port. */
  setLabel(id: number, label: string): void {
    this.labels.set(id, label);
  }

  allLabels(): Record<string, string> {
    return Object.fromEntries(this.labels);
  }

  /** Returns the peer with this label, or null. */
  named(label: string): number | null {
    for (const [id, name] of this.labels) if (name === label) return id;
    return null;
  }

  /** Returns a peer's label, which defaults to its number. */
  label(id: number): string {
    return this.labels.get(id) ?? String(id);
  }
}

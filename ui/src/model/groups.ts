// Groups of consecutive peers. Above about 20,000 peers, the lab sends only per-group totals.

import type { GroupRow } from "../api/types";

/** Maximum number of groups that the lab creates. */
export const GROUPS_MAX = 1024;

export interface Group {
  index: number;
  peers: number;
  up: number;
  done: number;
  met: number;
  current: number;
  goal: number;
}

export class Groups {
  readonly list: Group[] = [];
  /** Number of peers in every group except the last. */
  readonly each: number;

  constructor(private readonly peers: number) {
    this.each = Math.max(1, Math.ceil(peers / GROUPS_MAX));
  }

  /** Total number of groups, including those not received yet. */
  get count(): number {
    return Math.ceil(this.peers / this.each);
  }

  apply([index, peers, up, done, met, current, goal]: GroupRow): void {
    this.list[index] = { index, peers, up, done, met, current, goal };
  }

  /** Returns the group that contains a peer. */
  of(peer: number): number {
    return Math.floor((peer - 1) / this.each);
  }

  /** Returns the first and last peer of a group. */
  range(index: number): [number, number] {
    return [index * this.each + 1, Math.min(this.peers, (index + 1) * this.each)];
  }

  get done(): number {
    let sum = 0;
    for (const group of this.list) sum += group?.done ?? 0;
    return sum;
  }

  get up(): number {
    let sum = 0;
    for (const group of this.list) sum += group?.up ?? 0;
    return sum;
  }
}

/** Returns a group's progress from 0 to 1, or -1 if it has no target yet. */
export function groupProgress(group: Group): number {
  return group.goal > 0 ? Math.min(1, group.current / group.goal) : -1;
}

// Beeswarm layout on a circle: each peer keeps its angle, and overlapping peers move outward.

import { pointAt } from "../../model/circle";

/** Maximum space per disc, as a fraction of the circle's radius. */
const SPACE_MAX = 0.135;
/** Discs are sized so that evenly spread peers fill at most this many concentric rows. */
const ROWS = 3;

/** Returns the width available to each of `count` discs, relative to the circle's radius. */
export function spaceFor(count: number): number {
  return Math.min(SPACE_MAX, (ROWS * 2 * Math.PI) / Math.max(1, count));
}

/** Returns positions (x, y, x, y, ...) for peers at the given angles, where 1 is a full turn. */
export function beeswarm(turns: readonly number[]): Float32Array {
  const space = spaceFor(turns.length);
  const order = turns.map((_, i) => i).sort((a, b) => (turns[a] ?? 0) - (turns[b] ?? 0));
  const rows: { first: number; last: number }[] = [];
  const out = new Float32Array(2 * turns.length);
  for (const i of order) {
    const turn = turns[i] ?? 0;
    const isFree = ({ first, last }: { first: number; last: number }, row: number) => {
      const least = space / (1 + row * space) / (2 * Math.PI);
      return turn - last >= least && first + 1 - turn >= least;
    };
    const free = rows.findIndex(isFree);
    const row = free < 0 ? rows.length : free;
    const known = rows[row];
    if (known) known.last = turn;
    else rows.push({ first: turn, last: turn });
    out.set(pointAt(turn, 1 + row * space), 2 * i);
  }
  return out;
}

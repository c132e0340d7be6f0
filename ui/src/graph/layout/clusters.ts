// Places peers around the centres of their groups, and separates overlapping groups.

import { GOLDEN, sunflower } from "./sites";

/** Group radius, as a fraction of the distance between the two closest centres. */
const FILL = 0.42;
const RADIUS_MIN = 0.05;

/** Arranges the peers in `lists[i]` around centre `i`, and writes their positions to `out`. */
export function placeAround(
  centres: Float32Array,
  lists: readonly (readonly number[])[],
  out: Float32Array,
): void {
  const radius = Math.max(RADIUS_MIN, closest(centres) * FILL);
  for (const [m, indices] of lists.entries()) {
    const [x, y] = [centres[2 * m] ?? 0, centres[2 * m + 1] ?? 0];
    const spots = sunflower(indices.length, x, y, radius);
    for (const [i, index] of indices.entries())
      out.set([spots[2 * i] ?? 0, spots[2 * i + 1] ?? 0], 2 * index);
  }
}

/** Returns the minimum distance between any two points, or 1 if there are fewer than two. */
function closest(points: Float32Array): number {
  let least = Infinity;
  for (let a = 0; a < points.length; a += 2)
    for (let b = a + 2; b < points.length; b += 2) least = Math.min(least, distance(points, a, b));
  return Number.isFinite(least) ? least : 1;
}

function distance(points: Float32Array, a: number, b: number): number {
  return Math.hypot(
    (points[a] ?? 0) - (points[b] ?? 0),
    (points[a + 1] ?? 0) - (points[b + 1] ?? 0),
  );
}

/** Number of passes in `separate`. This is enough because few points overlap initially. */
const PASSES = 60;

/** Pushes apart points that are closer than `least`. */
export function separate(points: Float32Array, least: number): Float32Array {
  for (let pass = 0; pass < PASSES; pass++)
    for (let a = 0; a < points.length; a += 2)
      for (let b = a + 2; b < points.length; b += 2) push(points, a, b, least);
  return points;
}

function push(points: Float32Array, a: number, b: number, least: number): void {
  const d = distance(points, a, b);
  if (d >= least) return;
  const [dx, dy] = [
    (points[b] ?? 0) - (points[a] ?? 0),
    (points[b + 1] ?? 0) - (points[a + 1] ?? 0),
  ];
  // Separate coincident points in a deterministic direction.
  const angle = d > 1e-6 ? Math.atan2(dy, dx) : (a + b) * GOLDEN;
  const by = (least - d) / 2;
  points[a] = (points[a] ?? 0) - Math.cos(angle) * by;
  points[a + 1] = (points[a + 1] ?? 0) - Math.sin(angle) * by;
  points[b] = (points[b] ?? 0) + Math.cos(angle) * by;
  points[b + 1] = (points[b + 1] ?? 0) + Math.sin(angle) * by;
}

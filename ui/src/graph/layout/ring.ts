// Ring and grid layouts, which do not depend on traffic.

/** Maximum number of peers on a single circle. More are placed on concentric circles. */
export const ONE_CIRCLE_MAX = 96;

/** Radius of the innermost circle. The outermost has radius 1. */
const INNER = 0.3;

/** Returns positions (x, y, x, y, ...) for `count` peers on circles, clockwise from the top. */
export function circle(count: number): Float32Array {
  const out = new Float32Array(count * 2);
  if (count === 1) return out;
  let placed = 0;
  for (const { radius, room } of rings(count)) {
    const here = Math.min(room, count - placed);
    for (let i = 0; i < here; i++) {
      const angle = (i / here) * 2 * Math.PI - Math.PI / 2;
      out[2 * (placed + i)] = radius * Math.cos(angle);
      out[2 * (placed + i) + 1] = radius * Math.sin(angle);
    }
    placed += here;
  }
  return out;
}

function rings(count: number): { radius: number; room: number }[] {
  if (count <= ONE_CIRCLE_MAX) return [{ radius: 1, room: count }];
  let gap = Math.sqrt((Math.PI * (1 - INNER * INNER)) / count);
  for (;;) {
    const out: { radius: number; room: number }[] = [];
    let room = 0;
    for (let radius = 1; radius > INNER && room < count; radius -= gap) {
      const here = Math.floor((2 * Math.PI * radius) / gap);
      out.push({ radius, room: here });
      room += here;
    }
    if (room >= count) return out;
    gap *= 0.98;
  }
}

/** Returns positions for `count` groups on a grid, row by row, so that consecutive groups are adjacent. */
export function grid(count: number): Float32Array {
  const columns = Math.max(1, Math.ceil(Math.sqrt(count * 1.5)));
  const rows = Math.ceil(count / columns);
  const out = new Float32Array(count * 2);
  const step = 2 / Math.max(columns, 2);
  for (let i = 0; i < count; i++) {
    out[2 * i] = ((i % columns) - (columns - 1) / 2) * step;
    out[2 * i + 1] = (Math.floor(i / columns) - (rows - 1) / 2) * step;
  }
  return out;
}

/** Number of points sampled to estimate the nearest-neighbor distance. */
const SAMPLES = 96;

/** The quantile of the nearest-neighbor distances that serves as the disc spacing. */
const CROWDED = 0.8;
/** The quantile used instead for graphs of at most `FEW` points. */
const CROWDED_FEW = 0.6;
const FEW = 120;

/** Estimates the typical nearest-neighbor distance in world units, which determines the disc size. */
export function spacing(points: Float32Array): number {
  const count = points.length / 2;
  if (count < 2) return 1;
  const step = Math.max(1, Math.floor(count / SAMPLES));
  const found: number[] = [];
  for (let i = 0; i < count; i += step) found.push(nearestTo(points, i));
  found.sort((a, b) => a - b);
  const share = count <= FEW ? CROWDED_FEW : CROWDED;
  return Math.max(1e-4, found[Math.floor(found.length * share)] ?? 1);
}

function nearestTo(points: Float32Array, index: number): number {
  const [x, y] = [points[2 * index] ?? 0, points[2 * index + 1] ?? 0];
  let best = Infinity;
  for (let i = 0; i < points.length; i += 2) {
    const [dx, dy] = [(points[i] ?? 0) - x, (points[i + 1] ?? 0) - y];
    const d = dx * dx + dy * dy;
    if (d < best && i !== 2 * index) best = d;
  }
  return Math.sqrt(best);
}

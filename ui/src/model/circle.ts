// Geometry for protocols that place their peers on a circle, such as a hash ring.

/** Tolerance for being on the circle, as a fraction of its radius. */
const NEAR = 0.01;

type Point = readonly [number, number];

/** Returns whether there are two or more peers, all on the unit square's inscribed circle. */
export function areOnCircle(positions: ReadonlyMap<number, Point>): boolean {
  if (positions.size < 2) return false;
  for (const [x, y] of positions.values())
    if (Math.abs(2 * Math.hypot(x - 0.5, y - 0.5) - 1) > NEAR) return false;
  return true;
}

/** Returns a point's angle in turns (0 to 1), clockwise from the top. */
export function turnOf([x, y]: Point): number {
  const turn = Math.atan2(x - 0.5, 0.5 - y) / (2 * Math.PI);
  return turn < 0 ? turn + 1 : turn;
}

/** Converts polar to screen coordinates. `turn` is a fraction of a full turn, clockwise from the top. */
export function pointAt(turn: number, radius = 1): [number, number] {
  const angle = 2 * Math.PI * turn;
  return [radius * Math.sin(angle), -radius * Math.cos(angle)];
}

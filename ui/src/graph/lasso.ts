// Point-in-polygon test for lasso selection.

/** Tests whether a point is inside a polygon, by counting the edges that a ray from it crosses. */
export function inPolygon([x, y]: [number, number], line: readonly [number, number][]): boolean {
  let inside = false;
  let [bx, by] = line.at(-1) ?? [0, 0];
  for (const [ax, ay] of line) {
    if (ay > y !== by > y && x < ((bx - ax) * (y - ay)) / (by - ay) + ax) inside = !inside;
    [bx, by] = [ax, ay];
  }
  return inside;
}

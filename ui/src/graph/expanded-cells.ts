// Decides which groups of a very large run are zoomed in far enough to show their individual peers.

import type { Viewport } from "./viewport";

/** Minimum cell size, in pixels, at which a group is expanded to show its peers. */
const EXPAND_PX = 110;
/** Maximum number of groups for which the lab sends individual peers. */
const GROUPS_MAX = 16;

/** Returns the visible groups to expand, preferring those nearest the centre. Empty when zoomed out. */
export function expandedCells(viewport: Viewport): number[] {
  const { cell, size, model } = viewport;
  if (cell < EXPAND_PX) return [];
  const found: { group: number; far: number }[] = [];
  for (let group = 0; group < model.groups.count; group++) {
    const [x, y] = viewport.at(group);
    const half = cell / 2;
    const isVisible = x > -half && y > -half && x < size.width + half && y < size.height + half;
    const far = Math.hypot(x - size.width / 2, y - size.height / 2);
    if (isVisible) found.push({ group, far });
  }
  found.sort((a, b) => a.far - b.far);
  return found
    .slice(0, GROUPS_MAX)
    .map(({ group }) => group)
    .sort((a, b) => a - b);
}

// Draws each row as a histogram over time when there are too many events to draw individually.

import { type Frame, GUTTER_PX, xOf, yOf } from "../geometry";
import type { Scene } from "../scene";
import { visibleRows } from "./lanes";
import { type DrawOptions, faded } from "./options";

/** Draws one bar per column, with a height logarithmic in its count. */
export function drawDensity(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
) {
  const { density } = scene;
  if (!density) return;
  const [first, last] = visibleRows(frame, scene.peers.length);
  const step = (scene.to - scene.from) / density.columns;
  const wide = Math.max(1, xOf(frame, scene.from + step) - xOf(frame, scene.from));
  const scale = (frame.row * 0.8) / Math.log1p(density.peak);
  g.fillStyle = faded(options.theme.quiet, options.cones ? 0.3 : 0.5);
  g.beginPath();
  for (let row = first; row < last; row++) {
    const y = yOf(frame, row) + frame.row * 0.4;
    const counts = density.rows[row] ?? [];
    for (let i = 0; i < counts.length; i++) {
      const x = xOf(frame, scene.from + i * step);
      const count = counts[i] ?? 0;
      if (count === 0 || x + wide < GUTTER_PX || x > frame.width) continue;
      const high = Math.max(1, Math.log1p(count) * scale);
      g.rect(x, y - high, wide, high);
    }
  }
  g.fill();
}

/** Returns the count and time range of a row's histogram bar at `t`, or null if none. */
export function countAt(
  scene: Scene,
  row: number,
  t: number,
): { count: number; from: number; to: number } | null {
  const { density, from, to } = scene;
  const counts = density?.rows[row];
  if (!density || !counts || t < from || t >= to) return null;
  const step = (to - from) / density.columns;
  const column = Math.floor((t - from) / step);
  const begin = from + column * step;
  return { count: counts[column] ?? 0, from: begin, to: begin + step };
}

// Draws each row as a histogram over time when there are too many events to draw individually.

import { type Frame, GUTTER_PX, xOf, yOf } from "../geometry";
import type { Picture } from "../picture";
import { rowsInSight } from "./lanes";
import { faded, type Look } from "./look";

/** Draws one bar per column, with a height logarithmic in its count. */
export function drawDensity(
  g: CanvasRenderingContext2D,
  frame: Frame,
  picture: Picture,
  look: Look,
) {
  const { density } = picture;
  if (!density) return;
  const [first, last] = rowsInSight(frame, picture.peers.length);
  const step = (picture.to - picture.from) / density.columns;
  const wide = Math.max(1, xOf(frame, picture.from + step) - xOf(frame, picture.from));
  const scale = (frame.row * 0.8) / Math.log1p(density.peak);
  g.fillStyle = faded(look.theme.quiet, look.cones ? 0.3 : 0.5);
  g.beginPath();
  for (let row = first; row < last; row++) {
    const y = yOf(frame, row) + frame.row * 0.4;
    const counts = density.rows[row] ?? [];
    for (let i = 0; i < counts.length; i++) {
      const x = xOf(frame, picture.from + i * step);
      const count = counts[i] ?? 0;
      if (count === 0 || x + wide < GUTTER_PX || x > frame.width) continue;
      const high = Math.max(1, Math.log1p(count) * scale);
      g.rect(x, y - high, wide, high);
    }
  }
  g.fill();
}

/** Returns the event count and time range of a row's column at `t`, or null if out of range. */
export function countAt(
  picture: Picture,
  row: number,
  t: number,
): { count: number; from: number; to: number } | null {
  const { density, from, to } = picture;
  const counts = density?.rows[row];
  if (!density || !counts || t < from || t >= to) return null;
  const step = (to - from) / density.columns;
  const column = Math.floor((t - from) / step);
  const begin = from + column * step;
  return { count: counts[column] ?? 0, from: begin, to: begin + step };
}

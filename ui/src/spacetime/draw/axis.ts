// Draws the time axis along the top, and a vertical grid line at each tick.

import { AXIS_PX, type Frame, GUTTER_PX, ticks, tickText, top, xOf } from "../geometry";
import { type DrawOptions, faded, SMALL_FONT } from "./options";

export function drawGrid(g: CanvasRenderingContext2D, frame: Frame, options: DrawOptions) {
  g.fillStyle = faded(options.theme.line, 0.6);
  for (const t of ticks(frame).at) {
    const x = Math.round(xOf(frame, t));
    if (x > GUTTER_PX) g.fillRect(x, top, 1, frame.height - top);
  }
}

/** Draws the axis, covering anything that has scrolled under it. */
export function drawAxis(g: CanvasRenderingContext2D, frame: Frame, options: DrawOptions) {
  const { theme } = options;
  g.fillStyle = theme.paper;
  g.fillRect(0, 0, frame.width, top);
  g.fillStyle = theme.line;
  g.fillRect(0, top - 1, frame.width, 1);
  g.font = SMALL_FONT;
  g.textAlign = "left";
  g.textBaseline = "middle";
  const { step, at } = ticks(frame);
  for (const t of at) {
    const x = Math.round(xOf(frame, t));
    g.fillStyle = theme.line;
    g.fillRect(x, 0, 1, AXIS_PX - 4);
    const text = tickText(t, step, frame.span[1]);
    if (x + 4 + g.measureText(text).width > frame.width) continue;
    g.fillStyle = theme.quiet;
    g.fillText(text, x + 4, AXIS_PX / 2 - 1);
  }
}

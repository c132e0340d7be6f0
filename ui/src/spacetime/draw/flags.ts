// Draws network faults and property violations as labelled flags above the rows.

import type { LogLine } from "../../api/types";
import { nameAndText } from "../../text/format";
import { AXIS_PX, type Frame, top, xOf } from "../geometry";
import { flags } from "../landmarks";
import { type DrawOptions, faded, SMALL_FONT, truncate } from "./options";
import { hexagon } from "./shapes";

/** Half the width of a flag. */
const FLAG_PX = 6;
/** Gap between a flag and its label. */
const LABEL_GAP_PX = 8;
/** Minimum space for a label to the right of a violation's flag. With less, the label goes on the left. */
const ROOM_PX_MIN = 90;
const REACH_PX = 7;

interface Placed {
  event: LogLine;
  x: number;
  label: string;
  left: boolean;
}

/** Draws each flag as a line through all rows, with its label truncated before the next flag. */
export function drawFlags(g: CanvasRenderingContext2D, frame: Frame, options: DrawOptions) {
  const { theme } = options;
  g.font = SMALL_FONT;
  g.textBaseline = "middle";
  g.lineWidth = 1;
  for (const { event, x, label, left } of placed(g, frame, options)) {
    const color = event.kind === "violated" ? theme.violation : theme.low;
    g.strokeStyle = faded(color, 0.75);
    g.setLineDash([5, 4]);
    g.beginPath();
    g.moveTo(Math.round(x) + 0.5, AXIS_PX);
    g.lineTo(Math.round(x) + 0.5, frame.height);
    g.stroke();
    g.setLineDash([]);
    const y = AXIS_PX + LABEL_GAP_PX;
    if (event.kind === "violated") hexagon(g, x, y, FLAG_PX, theme.violation, theme.surface);
    else triangle(g, x, y, color);
    g.fillStyle = color;
    g.textAlign = left ? "right" : "left";
    if (label) g.fillText(label, left ? x - LABEL_GAP_PX : x + LABEL_GAP_PX, y);
  }
}

/** Lays out the visible flags from left to right. A violation's label takes precedence over a fault's. */
function placed(g: CanvasRenderingContext2D, frame: Frame, options: DrawOptions): Placed[] {
  const [from, to] = frame.span;
  const seen = flags(options.landmarks).filter(({ t }) => t >= from && t <= to);
  const out = seen.map((event): Placed => {
    const x = xOf(frame, event.t);
    const left = event.kind === "violated" && frame.width - x < ROOM_PX_MIN;
    return { event, x, label: "", left };
  });
  for (const [i, flag] of out.entries()) {
    // Simultaneous flags, such as a crash and a restart, share the label of the first.
    const together = out.filter(({ x, left }) => x === flag.x && left === flag.left);
    if (together[0] !== flag) continue;
    const label = together.map(({ event }) => labelOf(event, options)).join("; ");
    const before = out[i - 1]?.x ?? 0;
    const after = out.slice(i + 1).find((next) => next.x > flag.x);
    if (flag.left) flag.label = truncate(g, label, flag.x - before - 2 * LABEL_GAP_PX);
    else {
      // Leave room if the next flag is labelled on its left.
      const taken = after?.left
        ? g.measureText(labelOf(after.event, options)).width + LABEL_GAP_PX
        : 0;
      const room = (after?.x ?? frame.width) - taken - flag.x - 14;
      flag.label = truncate(g, label, room);
    }
  }
  return out;
}

function labelOf({ kind, name, text }: LogLine, options: DrawOptions): string {
  const named = options.withNames?.(text) ?? text;
  if (kind !== "violated") return named || name;
  return nameAndText(name, named, ": ");
}

/** Draws a fault's triangle, the same symbol as on the timeline. */
function triangle(g: CanvasRenderingContext2D, x: number, y: number, color: string) {
  g.fillStyle = color;
  g.beginPath();
  g.moveTo(x, y - 4);
  g.lineTo(x + 5, y + 4);
  g.lineTo(x - 5, y + 4);
  g.fill();
}

/** Returns the event of the topmost flag at a position. */
export function flagAt(options: DrawOptions, frame: Frame, x: number, y: number): LogLine | null {
  if (y < AXIS_PX || y >= top) return null;
  const near = flags(options.landmarks).filter(({ t }) => Math.abs(xOf(frame, t) - x) <= REACH_PX);
  return near.at(-1) ?? null;
}

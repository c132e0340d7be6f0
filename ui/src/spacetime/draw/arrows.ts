// Draws messages as arrows coloured by kind. A lost message ends halfway with a cross.

import { inFuture, inPast } from "../cones";
import { type Frame, GUTTER_PX, top } from "../geometry";
import { type Line, lineOf } from "../hit-test";
import type { Arrow, Scene } from "../scene";
import { arrowColor, type DrawOptions, faded } from "./options";

/** Number of visible arrows above which arrowheads are omitted. */
const HEADS_MAX = 900;
const HEAD_PX = 5;
const CROSS_PX = 3;

/** How a message relates to the selected event or link, or `none` if nothing is selected. */
export type Side = "none" | "past" | "future" | "link" | "beside";

/** Classifies a message by its relation to the selected event (past or future) or link. */
export function sideOf({ cones, link }: Pick<DrawOptions, "cones" | "link">, arrow: Arrow): Side {
  // A selected link covers both directions.
  if (!cones && link)
    return link.includes(arrow.from) && link.includes(arrow.to) ? "link" : "beside";
  if (!cones) return "none";
  // Only a delivered message can be part of the causal past.
  if (arrow.outcome === "delivered" && inPast(cones, arrow.end ?? arrow.sent)) return "past";
  return inFuture(cones, arrow.sent) ? "future" : "beside";
}

interface Stroke {
  color: string;
  width: number;
  lines: Line[];
  heads: boolean;
  crossed: boolean;
  dashed: boolean;
}

/** Draws an even sample of at most `max` arrows. Returns how many were visible and how many were drawn. */
export function drawArrows(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
  max: number,
): { seen: number; drawn: number } {
  const seen: [Arrow, Line][] = [];
  for (const arrow of scene.arrows) {
    if (options.hidden.has(arrow.kind)) continue;
    const line = lineOf(frame, arrow);
    if (line && isVisible(frame, line)) seen.push([arrow, line]);
  }
  const every = Math.max(1, Math.ceil(seen.length / max));
  const strokes = gather(
    seen.filter((_, i) => i % every === 0),
    options,
    // Base the opacity on the total number of messages, not on the size of the sample.
    scene.density ? Math.max(seen.length, scene.of) : seen.length,
  );
  for (const stroke of strokes) drawStroke(g, stroke);
  return { seen: seen.length, drawn: Math.ceil(seen.length / every) };
}

function isVisible(frame: Frame, [x0, y0, x1, y1]: Line): boolean {
  if (Math.max(x0, x1) < GUTTER_PX || Math.min(x0, x1) > frame.width) return false;
  return Math.max(y0, y1) >= top && Math.min(y0, y1) <= frame.height;
}

/** Batches lines by style, because one path per line is many times slower. */
function gather(arrows: readonly [Arrow, Line][], options: DrawOptions, seen: number): Stroke[] {
  const strokes = new Map<string, Stroke>();
  const base = seen < 150 ? 0.85 : seen < 600 ? 0.6 : seen < 1500 ? 0.4 : seen < 5000 ? 0.25 : 0.16;
  for (const [arrow, line] of arrows) {
    const side = sideOf(options, arrow);
    const key = `${arrow.kind} ${arrow.outcome} ${side}`;
    let stroke = strokes.get(key);
    if (!stroke) {
      stroke = strokeOf(arrow, side, options, base, seen);
      strokes.set(key, stroke);
    }
    stroke.lines.push(line);
  }
  // Draw highlighted arrows, which are wider, on top.
  return [...strokes.values()].sort((a, b) => a.width - b.width);
}

function strokeOf(
  arrow: Arrow,
  side: Side,
  options: DrawOptions,
  base: number,
  seen: number,
): Stroke {
  const lost = arrow.outcome === "lost";
  const color = lost ? options.theme.low : arrowColor(options, arrow.kind);
  const alpha = side === "none" ? base * (lost ? 0.7 : 1) : side === "beside" ? base * 0.22 : 0.95;
  return {
    color: faded(color, alpha),
    width: side === "none" || side === "beside" ? 1 : 1.6,
    lines: [],
    heads: arrow.outcome === "delivered" && seen <= HEADS_MAX,
    crossed: lost && seen <= HEADS_MAX * 2,
    // The message's outcome is not known yet.
    dashed: arrow.outcome === "in flight",
  };
}

function drawStroke(g: CanvasRenderingContext2D, stroke: Stroke) {
  const { color, width, lines, heads, crossed, dashed } = stroke;
  g.strokeStyle = color;
  g.lineWidth = width;
  if (dashed) g.setLineDash([4, 4]);
  g.beginPath();
  for (const [x0, y0, x1, y1] of lines) {
    g.moveTo(x0, y0);
    g.lineTo(x1, y1);
  }
  if (crossed)
    for (const [, , x, y] of lines) {
      g.moveTo(x - CROSS_PX, y - CROSS_PX);
      g.lineTo(x + CROSS_PX, y + CROSS_PX);
      g.moveTo(x - CROSS_PX, y + CROSS_PX);
      g.lineTo(x + CROSS_PX, y - CROSS_PX);
    }
  g.stroke();
  g.setLineDash([]);
  if (!heads) return;
  g.fillStyle = color;
  g.beginPath();
  for (const line of lines) head(g, line);
  g.fill();
}

/** Adds an arrowhead with its tip on the receiver's line. */
export function head(g: CanvasRenderingContext2D, [x0, y0, x1, y1]: Line, size = HEAD_PX) {
  const length = Math.hypot(x1 - x0, y1 - y0);
  if (length < size * 1.5) return;
  const [ux, uy] = [(x1 - x0) / length, (y1 - y0) / length];
  const [bx, by] = [x1 - ux * size, y1 - uy * size];
  g.moveTo(x1, y1);
  g.lineTo(bx - uy * size * 0.45, by + ux * size * 0.45);
  g.lineTo(bx + uy * size * 0.45, by - ux * size * 0.45);
  g.closePath();
}

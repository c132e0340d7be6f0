// Draws events on their peers' lines. Kinds differ in shape, so they can be distinguished without colour.

import { type Frame, GUTTER_PX, secondsPerPixel, top, xOf, yOf } from "../geometry";
import { firstFrom } from "../hit-test";
import type { Mark, Scene } from "../scene";
import { visibleRows } from "./lanes";
import { arrowColor, type DrawOptions, SMALL_FONT, truncate } from "./options";
import { check, diamond, dot, hexagon, ring, strokes, triangle } from "./shapes";

/** Markers of the same shape that are closer than this are drawn as one. */
const APART_PX = 2.5;
/** Minimum row height at which a state's label is drawn above the line. */
const FLAG_ROW_PX = 34;
/** Minimum width needed to draw a state's name. */
const NAME_PX_MIN = 26;

type Shape =
  | "end"
  | "tick"
  | "progress"
  | "met"
  | "done"
  | "report"
  | "note"
  | "enter"
  | "cross"
  | "ring"
  | "start"
  | "stop"
  | "violated";

/** Returns an event's shape, or null if it is not drawn. */
export function shapeOf(mark: Pick<Mark, "event">): Shape | null {
  const { kind, name, value = 0, goal = 0 } = mark.event;
  switch (kind) {
    case "sent":
    case "delivered":
    case "dropped":
      return "end";
    case "timer":
      return "tick";
    case "progress":
      return goal > 0 && value >= goal ? "met" : "progress";
    case "done":
      return "done";
    case "indicated":
      return "report";
    case "note":
      // Notes about ring positions and key ranges are shown only in the graph view.
      return name === "position" || name === "ranges" ? null : "note";
    case "fault":
      return "note";
    case "entered":
      return "enter";
    case "crashed":
      return "cross";
    case "restarted":
      return "ring";
    case "started":
    case "joined":
      return "start";
    case "stopped":
      return "stop";
    case "violated":
      return "violated";
    default:
      return null;
  }
}

/** The drawing order of the shapes. Rare shapes are drawn on top of common ones. */
const ORDER: readonly Shape[] = [
  ...(["end", "tick", "progress", "report", "start", "note"] as const),
  ...(["done", "met", "stop", "ring", "cross", "violated"] as const),
];

/** Draws the names of states, then calls `drawBetween`, so that no name covers what it draws, then the other events. */
export function drawMarks<T>(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
  drawBetween: () => T,
): T {
  const [first, last] = visibleRows(frame, scene.peers.length);
  const layers = new Map<Shape, [Mark, number, number][]>();
  for (let row = first; row < last; row++)
    for (const [shape, mark, x] of visible(frame, scene, row, options)) {
      const layer = layers.get(shape) ?? [];
      layers.set(shape, layer);
      layer.push([mark, x, yOf(frame, row)]);
    }
  drawLayer(g, "enter", layers.get("enter") ?? [], options, frame);
  const result = drawBetween();
  for (const shape of ORDER) drawLayer(g, shape, layers.get(shape) ?? [], options, frame);
  return result;
}

function drawLayer(
  g: CanvasRenderingContext2D,
  shape: Shape,
  layer: readonly [Mark, number, number][],
  options: DrawOptions,
  frame: Frame,
) {
  for (const [i, [mark, x, y]] of layer.entries()) {
    const next = layer[i + 1];
    const end = next && next[0].row === mark.row ? next[1] : frame.width;
    drawShape(g, shape, mark, [x, y, end - x], options, frame);
  }
}

/** Yields a row's visible markers, skipping any that would overlap the previous one of the same shape. */
function* visible(
  frame: Frame,
  scene: Scene,
  row: number,
  options: DrawOptions,
): Generator<[Shape, Mark, number]> {
  const marks = scene.byRow[row] ?? [];
  const margin = secondsPerPixel(frame) * 8;
  const lastAt = new Map<Shape, number>();
  // Omit the markers for sends and deliveries if the rows are too thin.
  const ends = frame.row >= 14;
  for (let i = firstFrom(marks, frame.span[0] - margin); i < marks.length; i++) {
    const mark = marks[i];
    if (!mark || mark.event.t > frame.span[1] + margin) break;
    const shape = shapeOf(mark);
    if (!shape || (shape === "end" && (!ends || hides(mark, options)))) continue;
    const x = xOf(frame, mark.event.t);
    if (x - (lastAt.get(shape) ?? Number.NEGATIVE_INFINITY) < APART_PX) continue;
    lastAt.set(shape, x);
    yield [shape, mark, x];
  }
}

function hides(mark: Mark, options: DrawOptions): boolean {
  return options.hidden.size > 0 && options.hidden.has(options.kindOf(mark.event.name));
}

function drawShape(
  g: CanvasRenderingContext2D,
  shape: Shape,
  mark: Mark,
  [x, y, room]: [x: number, y: number, room: number],
  options: DrawOptions,
  frame: Frame,
) {
  const { theme } = options;
  const size = Math.max(3, Math.min(6, frame.row / 3.2));
  if (x < GUTTER_PX - size || y < top) return;
  switch (shape) {
    case "end":
      g.fillStyle = arrowColor(options, options.kindOf(mark.event.name));
      g.fillRect(x - 1.5, y - 1.5, 3, 3);
      return;
    case "tick":
      g.fillStyle = theme.quiet;
      return g.fillRect(x - 0.5, y, 1, size);
    case "progress":
      g.fillStyle = theme.high;
      return dot(g, x, y, size * 0.45);
    case "met":
      return diamond(g, x, y, size, theme.high, theme.surface);
    case "done":
      return check(g, x, y - size * 2, size * 0.8, theme.high);
    case "report":
      return triangle(g, x, y - 1, size * 0.8, theme.accent);
    case "note":
      g.strokeStyle = theme.middle;
      g.lineWidth = 1.2;
      g.fillStyle = theme.surface;
      g.fillRect(x - size / 2, y - size - 3, size, size);
      return g.strokeRect(x - size / 2, y - size - 3, size, size);
    case "enter":
      return state(g, mark, [x, y, room], options, frame);
    case "cross":
      strokes(g, theme.low, 2.2, [x - size, y - size, x + size, y + size]);
      return strokes(g, theme.low, 2.2, [x - size, y + size, x + size, y - size]);
    case "ring":
      return ring(g, x, y, size, theme.high, theme.surface);
    case "start":
      g.fillStyle = theme.quiet;
      return g.fillRect(x - 1, y - size * 0.8, 2, size * 1.6);
    case "stop":
      g.fillStyle = theme.quiet;
      return g.fillRect(x - size / 2, y - size / 2, size, size);
    case "violated":
      return hexagon(g, x, y, size + 2, theme.violation, theme.surface);
  }
}

/** Draws a state-entry event as a flag, with the state's name if it fits. */
function state(
  g: CanvasRenderingContext2D,
  mark: Mark,
  [x, y, room]: [x: number, y: number, room: number],
  options: DrawOptions,
  frame: Frame,
) {
  const { theme } = options;
  const high = Math.min(13, frame.row - 2);
  g.font = SMALL_FONT;
  const text = frame.row >= 15 ? truncate(g, mark.event.name, room - 10) : "";
  const wide = text ? g.measureText(text).width + 8 : 4;
  if (text && wide < NAME_PX_MIN - 12) return;
  // No arrow passes below the lowest row.
  const side = y + frame.row > frame.height ? 1 : -1;
  // Draw beside the line if there is room, so that simultaneous events are not covered.
  const middle = frame.row >= FLAG_ROW_PX ? y + side * (10 + high / 2) : y;
  g.fillStyle = theme.surface;
  g.strokeStyle = theme.quiet;
  g.lineWidth = 1;
  g.beginPath();
  g.moveTo(x, y);
  g.lineTo(x, middle);
  g.roundRect(x, middle - high / 2, wide, high, 3);
  g.fill();
  g.stroke();
  if (!text) return;
  g.fillStyle = theme.ink;
  g.textAlign = "left";
  g.textBaseline = "middle";
  g.fillText(text, x + 4, middle + 0.5);
}

// Draws the dynamic layer: the cursor, the hovered item, the selected event's causal chain and search results.

import type { LogLine } from "../../api/types";
import { AXIS_PX, type Frame, GUTTER_PX, ticks, tickText, top, xOf, yOf } from "../geometry";
import { type Hit, lineOf } from "../hit-test";
import type { Scene } from "../scene";
import { head } from "./arrows";
import { type DrawOptions, faded, SMALL_FONT } from "./options";

export interface Overlay {
  /** The cursor time in seconds. */
  cursor: number | null;
  hover: Hit | null;
  selected: LogLine | null;
  /** The causal chain from its root to the selected event. */
  path: readonly LogLine[];
  found: readonly LogLine[];
  /** The id of the current search result. */
  foundAt: string | null;
}

export function drawOverlay(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
  over: Overlay,
) {
  g.save();
  g.beginPath();
  g.rect(GUTTER_PX, 0, frame.width - GUTTER_PX, frame.height);
  g.clip();
  drawPath(g, frame, scene, options, over.path);
  drawFound(g, frame, scene, options, over);
  if (over.selected) circle(g, frame, scene, over.selected, options.theme.ink, 8);
  drawHover(g, frame, scene, options, over.hover);
  drawCursor(g, frame, options, over.cursor);
  g.restore();
}

function rowOf(scene: Scene, peer: number): number {
  return scene.rowOf.get(peer) ?? -1;
}

/** Draws the causal chain: along a peer's line between local events, and along message arrows. */
function drawPath(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
  path: readonly LogLine[],
) {
  if (path.length < 2) return;
  g.strokeStyle = options.theme.ink;
  g.fillStyle = options.theme.ink;
  g.lineWidth = 2.5;
  for (const [i, event] of path.entries()) {
    const before = path[i - 1];
    const [from, to] = [rowOf(scene, before?.peer ?? 0), rowOf(scene, event.peer)];
    if (!before || from < 0 || to < 0) continue;
    const line = [
      xOf(frame, before.t),
      yOf(frame, from),
      xOf(frame, event.t),
      yOf(frame, to),
    ] as const;
    g.beginPath();
    g.moveTo(line[0], line[1]);
    g.lineTo(line[2], line[3]);
    g.stroke();
    if (from === to) continue;
    g.beginPath();
    head(g, line, 9);
    g.fill();
  }
}

function drawFound(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
  { found, foundAt }: Overlay,
) {
  g.fillStyle = options.theme.accent;
  for (const event of found) {
    const x = xOf(frame, event.t);
    if (x < GUTTER_PX - 4 || x > frame.width + 4) continue;
    g.fillRect(x - 1, top - 6, 2, 5);
    circle(g, frame, scene, event, options.theme.accent, event.id === foundAt ? 8 : 4);
  }
  const at = found.find((event) => event.id === foundAt);
  if (!at) return;
  const x = xOf(frame, at.t);
  g.beginPath();
  g.moveTo(x, top - 1);
  g.lineTo(x - 5, top - 9);
  g.lineTo(x + 5, top - 9);
  g.fill();
}

function circle(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  event: Pick<LogLine, "t" | "peer">,
  color: string,
  radius: number,
) {
  const row = rowOf(scene, event.peer);
  if (row < 0) return;
  g.strokeStyle = color;
  g.lineWidth = 2;
  g.beginPath();
  g.arc(xOf(frame, event.t), yOf(frame, row), radius, 0, 2 * Math.PI);
  g.stroke();
}

function drawHover(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
  hover: Hit | null,
) {
  if (!hover) return;
  g.strokeStyle = options.theme.accent;
  g.fillStyle = options.theme.accent;
  if (hover.at === "event") {
    circle(g, frame, scene, hover.mark.event, options.theme.accent, 6.5);
    return;
  }
  if (hover.at === "arrow") {
    const line = lineOf(frame, hover.arrow);
    if (!line) return;
    g.lineWidth = 2.5;
    g.beginPath();
    g.moveTo(line[0], line[1]);
    g.lineTo(line[2], line[3]);
    g.stroke();
    if (hover.arrow.outcome !== "delivered") return;
    g.beginPath();
    head(g, line, 8);
    g.fill();
    return;
  }
  // Draw a vertical line at the hovered flag, or else at the time that a click would seek to.
  const t = hover.at === "flag" ? hover.event.t : hover.t;
  const x = Math.round(xOf(frame, t));
  g.fillStyle = faded(options.theme.accent, 0.4);
  g.fillRect(x, AXIS_PX, 1, frame.height - AXIS_PX);
  label(g, frame, options, t, x, options.theme.quiet);
}

function drawCursor(
  g: CanvasRenderingContext2D,
  frame: Frame,
  options: DrawOptions,
  cursor: number | null,
) {
  if (cursor === null || cursor < frame.span[0] || cursor > frame.span[1]) return;
  const x = Math.round(xOf(frame, cursor));
  g.fillStyle = options.theme.accent;
  g.fillRect(x - 1, AXIS_PX, 2, frame.height - AXIS_PX);
  label(g, frame, options, cursor, x, options.theme.accent);
}

function label(
  g: CanvasRenderingContext2D,
  frame: Frame,
  options: DrawOptions,
  t: number,
  x: number,
  color: string,
) {
  g.font = SMALL_FONT;
  const text = tickText(t, ticks(frame).step / 100, frame.span[1]);
  const wide = g.measureText(text).width + 10;
  const left = Math.max(GUTTER_PX, Math.min(frame.width - wide, x - wide / 2));
  g.fillStyle = color;
  g.beginPath();
  g.roundRect(left, 1, wide, AXIS_PX - 4, 4);
  g.fill();
  g.fillStyle = options.theme.paper;
  g.textAlign = "left";
  g.textBaseline = "middle";
  g.fillText(text, left + 5, AXIS_PX / 2 - 1);
}

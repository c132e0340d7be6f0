// Draws each peer's row: its label, its line (dotted while down, hatched while paused) and the causal cones.

import { reaches } from "../cones";
import { type Frame, GUTTER_PX, type Span, top, xOf, yOf } from "../geometry";
import type { Scene } from "../scene";
import { type DrawOptions, faded, LABEL_FONT, SMALL_FONT, truncate } from "./options";

/** Returns the visible rows as a half-open range. */
export function visibleRows(frame: Frame, rows: number): [number, number] {
  const first = Math.max(0, Math.floor(frame.scroll / frame.row));
  const last = Math.ceil((frame.scroll + frame.height - top) / frame.row);
  return [first, Math.min(rows, last)];
}

/** Shades the causal past and future on each row. */
export function drawCones(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
) {
  const { cones, theme } = options;
  if (!cones) return;
  const [first, last] = visibleRows(frame, scene.peers.length);
  const all = reaches(cones, scene);
  for (let row = first; row < last; row++) {
    const reach = all[row];
    if (!reach) continue;
    const y = yOf(frame, row) - frame.row / 2;
    if (reach.past !== null) {
      g.fillStyle = faded(theme.past, 0.16);
      const x = Math.min(frame.width, xOf(frame, reach.past));
      if (x > GUTTER_PX) g.fillRect(GUTTER_PX, y, x - GUTTER_PX, frame.row);
    }
    if (reach.future !== null) {
      g.fillStyle = faded(theme.future, 0.16);
      const x = Math.max(GUTTER_PX, xOf(frame, reach.future));
      if (x < frame.width) g.fillRect(x, y, frame.width - x, frame.row);
    }
  }
}

export function drawLanes(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
) {
  const [first, last] = visibleRows(frame, scene.peers.length);
  g.lineWidth = 1;
  for (let row = first; row < last; row++) {
    const peer = scene.peers[row] ?? 0;
    const y = Math.round(yOf(frame, row)) + 0.5;
    const down = options.landmarks.down.get(peer) ?? [];
    g.strokeStyle = peer === options.peer ? options.theme.accent : faded(options.theme.quiet, 0.32);
    for (const [from, to] of between(frame.span, down)) line(g, frame, y, from, to);
    g.strokeStyle = faded(options.theme.low, 0.7);
    g.setLineDash([2, 5]);
    for (const [from, to] of down) line(g, frame, y, from, to);
    g.setLineDash([]);
    for (const span of options.landmarks.paused.get(peer) ?? []) hatch(g, frame, y, span, options);
  }
}

function line(g: CanvasRenderingContext2D, frame: Frame, y: number, from: number, to: number) {
  const x0 = Math.max(GUTTER_PX, xOf(frame, Math.max(from, frame.span[0])));
  const x1 = Math.min(frame.width, xOf(frame, Math.min(to, frame.span[1] * 2)));
  if (x1 <= x0) return;
  g.beginPath();
  g.moveTo(x0, y);
  g.lineTo(x1, y);
  g.stroke();
}

/** Returns the complement of `gaps`: the intervals during which the peer was up. */
function between(whole: Span, gaps: readonly Span[]): Span[] {
  const out: Span[] = [];
  let from = 0;
  for (const [start, end] of gaps) {
    if (start > from) out.push([from, start]);
    from = Math.max(from, end);
  }
  if (from < whole[1] * 2) out.push([from, whole[1] * 2]);
  return out;
}

function hatch(
  g: CanvasRenderingContext2D,
  frame: Frame,
  y: number,
  span: Span,
  options: DrawOptions,
) {
  const x0 = Math.max(GUTTER_PX, xOf(frame, span[0]));
  const x1 = Math.min(frame.width, xOf(frame, Math.min(span[1], frame.span[1] * 2)));
  if (x1 <= x0) return;
  const high = Math.min(8, frame.row - 4);
  g.fillStyle = faded(options.theme.middle, 0.25);
  g.fillRect(x0, y - high / 2, x1 - x0, high);
  g.strokeStyle = options.theme.middle;
  g.beginPath();
  for (let x = x0 + 3; x < x1; x += 6) {
    g.moveTo(x, y + high / 2);
    g.lineTo(x + 3, y - high / 2);
  }
  g.stroke();
}

/** Shortens a label to the gutter. It keeps the number that tells "sentinel-1" from "sentinel-2". */
function shortLabel(g: CanvasRenderingContext2D, label: string): string {
  const [, stem = label, number = ""] = /^(.*\D)(\d{1,2})$/.exec(label) ?? [];
  return truncate(g, stem, GUTTER_PX - 22 - g.measureText(number).width) + number;
}

/** Draws the peers' labels, covering anything that has scrolled under them. */
export function drawNames(
  g: CanvasRenderingContext2D,
  frame: Frame,
  scene: Scene,
  options: DrawOptions,
) {
  const { theme } = options;
  g.fillStyle = theme.paper;
  g.fillRect(0, top, GUTTER_PX - 1, frame.height - top);
  g.fillStyle = theme.line;
  g.fillRect(GUTTER_PX - 1, 0, 1, frame.height);
  const [first, last] = visibleRows(frame, scene.peers.length);
  g.font = frame.row < 14 ? SMALL_FONT : LABEL_FONT;
  g.textAlign = "right";
  g.textBaseline = "middle";
  for (let row = first; row < last; row++) {
    const peer = scene.peers[row] ?? 0;
    const y = yOf(frame, row);
    if (y < top + 5) continue;
    const chosen = peer === options.peer;
    g.fillStyle = chosen ? theme.accent : theme.ink;
    const pin = options.pinned.has(peer) ? "• " : "";
    g.fillText(pin + shortLabel(g, options.label(peer)), GUTTER_PX - 10, y);
    if (!chosen) continue;
    g.fillRect(0, y - frame.row / 2, 3, frame.row);
  }
}

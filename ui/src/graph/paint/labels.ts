// Annotates discs with numbers, captions and highlight rings.

import { kindColor, mix } from "../colors";
import { NUMBER_RADIUS } from "../radius";
import type { Discs } from "./discs";
import type { Scene } from "./scene";
import type { Context2D } from "./strokes";

/** Opacity of the role colour that fills the middle of a disc. */
const ROLE_TINT = 0.55;
const FONT = "system-ui, sans-serif";

type Point = [number, number];
type Side = "left" | "right" | "above" | "below";

export interface LabelContext {
  scene: Scene;
  /** Indices of the visible discs. */
  visible: readonly number[];
  /** The screen position and radius of a disc. */
  at: (index: number) => Point;
  radius: (index: number) => number;
  palette: Discs["palette"];
}

export function halo(g: Context2D, at: Point, radius: number, color: string, wide = 2): void {
  g.strokeStyle = color;
  g.lineWidth = wide;
  g.beginPath();
  g.arc(at[0], at[1], radius, 0, 2 * Math.PI);
  g.stroke();
}

/** Writes the peer number or group size inside each disc, over the colour of the peer's role. */
export function numbers(g: Context2D, { scene, visible, at, radius, palette }: LabelContext): void {
  g.textAlign = "center";
  g.textBaseline = "middle";
  for (const i of visible) {
    const room = radius(i);
    const role = scene.roleSlot(i);
    if (role !== undefined) {
      g.fillStyle = mix(palette.surface, kindColor(role, palette.dark), ROLE_TINT);
      g.beginPath();
      g.arc(...at(i), room * 0.66, 0, 2 * Math.PI);
      g.fill();
    }
    g.fillStyle = palette.ink;
    if (room < NUMBER_RADIUS) continue;
    const short = scene.short(i);
    const size = Math.min(13, (room * 2.2) / Math.max(2, short.length));
    if (size < 6) continue;
    g.font = `600 ${size}px ${FONT}`;
    const [x, y] = at(i);
    g.fillText(short, x, y + 0.5);
  }
}

/** A positioned caption. Its bounding box is [left, top, right, bottom]. */
interface Caption {
  text: string;
  x: number;
  y: number;
  side: Side;
  box: [number, number, number, number];
}

/** Draws captions on the outward side of the discs, skipping any that would overlap a disc or a caption. */
export function captions(g: Context2D, context: LabelContext, width: number): void {
  const { scene, visible, at, palette } = context;
  g.font = `11px ${FONT}`;
  g.lineWidth = 3;
  g.lineJoin = "round";
  g.strokeStyle = palette.paper;
  g.fillStyle = palette.ink;
  const [cx, cy, reach] = centroidOf(visible.map(at));
  const taken = visible.map((i): Caption["box"] => {
    const [[x, y], r] = [at(i), context.radius(i)];
    return [x - r, y - r, x + r, y + r];
  });
  for (const i of visible) {
    const [x, y] = at(i);
    const outward = sideOf((x - cx) / reach, (y - cy) / reach);
    const on = (side: Side) => captionOf(scene.caption(i), [x, y], context.radius(i), side, g);
    const preferred = on(outward);
    const isCut = preferred.box[0] < 0 || preferred.box[2] > width;
    const caption = isCut ? within(on(y < cy ? "above" : "below"), width) : preferred;
    if (taken.some((other) => overlap(other, caption.box))) continue;
    taken.push(caption.box);
    g.textAlign = caption.side === "left" ? "right" : caption.side === "right" ? "left" : "center";
    g.textBaseline = "middle";
    g.strokeText(caption.text, caption.x, caption.y);
    g.fillText(caption.text, caption.x, caption.y);
  }
}

const LINE_PX = 12;

function captionOf(text: string, [x, y]: Point, radius: number, side: Side, g: Context2D): Caption {
  const wide = g.measureText(text).width;
  const dx = side === "left" ? -radius - 7 : side === "right" ? radius + 7 : 0;
  const dy = side === "above" ? -radius - 10 : side === "below" ? radius + 12 : 0;
  const left = side === "left" ? x + dx - wide : side === "right" ? x + dx : x - wide / 2;
  const top = y + dy - LINE_PX / 2;
  return { text, x: x + dx, y: y + dy, side, box: [left, top, left + wide, top + LINE_PX] };
}

/** Shifts a caption sideways, so that the canvas does not cut it. */
function within(caption: Caption, width: number): Caption {
  const [left, top, right, bottom] = caption.box;
  const shift = Math.max(-left, Math.min(0, width - right));
  return { ...caption, x: caption.x + shift, box: [left + shift, top, right + shift, bottom] };
}

function overlap(a: Caption["box"], b: Caption["box"]): boolean {
  return a[0] < b[2] && b[0] < a[2] && a[1] < b[3] && b[1] < a[3];
}

/** Returns the centroid of the points and their maximum distance from it. */
function centroidOf(coords: readonly Point[]): [number, number, number] {
  const count = Math.max(1, coords.length);
  const cx = coords.reduce((sum, [x]) => sum + x, 0) / count;
  const cy = coords.reduce((sum, [, y]) => sum + y, 0) / count;
  const reach = coords.reduce((most, [x, y]) => Math.max(most, Math.hypot(x - cx, y - cy)), 1);
  return [cx, cy, reach];
}

/** Chooses the side for a caption: outward for discs far from the centre, otherwise below. */
function sideOf(dx: number, dy: number): Side {
  if (Math.hypot(dx, dy) < 0.6) return "below";
  if (Math.abs(dx) > Math.abs(dy) * 0.35) return dx < 0 ? "left" : "right";
  return dy < 0 ? "above" : "below";
}

export function siteLabels(g: Context2D, names: readonly [string, Point][], color: string): void {
  g.font = `600 12px ${FONT}`;
  g.textAlign = "center";
  g.textBaseline = "bottom";
  g.fillStyle = color;
  for (const [name, [x, y]] of names) g.fillText(name, x, y);
}

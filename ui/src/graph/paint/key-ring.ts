// Draws the key ring, the ranges owned by the highlighted peer and its replicas, and each peer's gauge bar.

import { pointAt, turnOf } from "../../model/circle";
import type { Range } from "../../model/relations";
import { type Camera, type Size, toScreen } from "../camera";
import { mix } from "../colors";
import type { Style } from "../worker-messages";
import type { Scene } from "./scene";
import type { Context2D } from "./strokes";

/** Name of the neighbor relation that links a peer to the replicas of its key range. */
export const REPLICA_RELATION = "copy";
/** Line width of the arc that marks a peer's key range. */
const BAND_PX = 7;
/** Above this many discs, the lines from the discs to the ring would be hidden, and are omitted. */
const STEMS_MAX = 300;
const BAR_PX = 38;
/** Gap between the outermost discs and the gauge bars. */
const GAP_PX = 5;

export interface Ring {
  scene: Scene;
  camera: Camera;
  size: Size;
  style: Style;
  /** The hovered peer, falling back to the selected one. */
  highlighted: number | null;
  /** Radius of a peer's disc. */
  radius: number;
}

export function drawCircle(g: Context2D, ring: Ring): void {
  const { palette } = ring.style;
  g.lineWidth = 1.5;
  g.strokeStyle = mix(palette.line, palette.quiet, 0.35);
  arc(g, ring, [0, 1]);
  stems(g, ring);
  if (ring.highlighted === null) return;
  const { relations } = ring.scene.model;
  const replicas = relations.of(ring.highlighted, relations.named(REPLICA_RELATION));
  g.lineWidth = BAND_PX;
  g.globalAlpha = 0.55;
  g.strokeStyle = palette.middle;
  for (const peer of replicas) for (const range of relations.rangesOf(peer)) arc(g, ring, range);
  g.globalAlpha = 1;
  g.strokeStyle = palette.accent;
  for (const range of relations.rangesOf(ring.highlighted)) {
    slice(g, ring, range);
    arc(g, ring, range);
  }
}

/** Draws a line from each displaced disc to its true position on the ring. */
function stems(g: Context2D, { scene, camera, size }: Ring): void {
  if (scene.count > STEMS_MAX) return;
  g.lineWidth = 1;
  g.beginPath();
  for (let i = 0; i < scene.count; i++) {
    const [x, y] = [scene.coords[2 * i] ?? 0, scene.coords[2 * i + 1] ?? 0];
    const far = Math.hypot(x, y);
    if (far < 1.001) continue;
    g.moveTo(...toScreen(camera, size, x / far, y / far));
    g.lineTo(...toScreen(camera, size, x, y));
  }
  g.stroke();
}

function arc(g: Context2D, { camera, size }: Ring, [from, to]: Range): void {
  const [x, y] = toScreen(camera, size, 0, 0);
  const end = to > from ? to : to + 1;
  g.beginPath();
  g.arc(x, y, camera.scale, angle(from), angle(end));
  g.stroke();
}

/** Shades the sector from a key range to the ring's centre, so a narrow range is easy to find. */
function slice(g: Context2D, { camera, size, style }: Ring, [from, to]: Range): void {
  const [x, y] = toScreen(camera, size, 0, 0);
  const end = to > from ? to : to + 1;
  g.globalAlpha = 0.1;
  g.fillStyle = style.palette.accent;
  g.beginPath();
  g.moveTo(x, y);
  g.arc(x, y, camera.scale, angle(from), angle(end));
  g.fill();
  g.globalAlpha = 1;
}

const angle = (turn: number) => (turn - 0.25) * 2 * Math.PI;

/** Draws each peer's gauge as a bar outside the discs. Returns the value of the longest bar. */
export function drawBars(g: Context2D, ring: Ring): number {
  const { scene, camera, size, style, radius, highlighted } = ring;
  const { model, coords } = scene;
  if (style.bar === null) return 0;
  let [most, far] = [0, 1];
  for (let i = 0; i < scene.count; i++) {
    far = Math.max(far, Math.hypot(coords[2 * i] ?? 0, coords[2 * i + 1] ?? 0));
    most = Math.max(most, model.gauges.of(scene.units[i] ?? 0).get(style.bar) ?? 0);
  }
  const start = far * camera.scale + radius + GAP_PX;
  const spacing = (2 * Math.PI * start) / Math.max(1, scene.count);
  g.lineWidth = Math.min(7, Math.max(1, spacing * 0.5));
  const [x, y] = toScreen(camera, size, 0, 0);
  for (const [peer, at] of model.positions) {
    const value = model.gauges.of(peer).get(style.bar) ?? 0;
    if (value === 0 || scene.indexOf(peer) < 0) continue;
    const [dx, dy] = pointAt(turnOf(at));
    const end = start + (BAR_PX * value) / most;
    g.strokeStyle = peer === highlighted ? style.palette.accent : style.palette.quiet;
    g.beginPath();
    g.moveTo(x + dx * start, y + dy * start);
    g.lineTo(x + dx * end, y + dy * end);
    g.stroke();
  }
  return most;
}

// Draws each peer as a disc with a progress ring. Every distinct appearance is rendered once and cached as a sprite,
// so drawing a peer is a single copy.

import { Status } from "../../model/peers";
import { mix, type Palette, progressColor } from "../colors";
import type { Raster, Sprite } from "./raster";
import type { Appearance } from "./scene";
import type { Context2D } from "./strokes";

/** Progress is rounded to this many levels, which limits the number of cached sprites. */
const STEPS = 48;
/** Minimum radius for the check mark. Smaller discs show completion with a stronger fill. */
const TICK_RADIUS = 11;
/** Minimum radius for the progress ring. Smaller discs show progress by colour alone. */
const GAUGE_RADIUS = 5;
/** Contrast (0 to 1) of a progress ring's unfilled part. It must be visible on partition tints. */
const TRACK = 0.4;
const SIZES_MAX = 24;

/** A cached disc image: a bitmap for canvas drawing, and a sprite for the software rasterizer. */
interface CachedDisc {
  bitmap: ImageBitmap;
  sprite: Sprite;
}

/** Sprite cache for one radius, theme and pixel ratio. */
export class Discs {
  private readonly cache = new Map<number, CachedDisc>();
  private readonly half: number;

  constructor(
    readonly radius: number,
    readonly palette: Palette,
    readonly ratio: number,
  ) {
    this.half = Math.ceil(radius + (radius < GAUGE_RADIUS ? 1 : 3));
  }

  /** Draws a disc on the canvas, centred at (x, y). */
  draw(g: Context2D, appearance: Appearance, x: number, y: number): void {
    const { bitmap } = this.of(appearance);
    g.drawImage(bitmap, x - this.half, y - this.half, this.half * 2, this.half * 2);
  }

  raster(into: Raster, appearance: Appearance, x: number, y: number, alpha: number): void {
    into.blit(this.of(appearance).sprite, x * this.ratio, y * this.ratio, alpha);
  }

  private of(appearance: Appearance): CachedDisc {
    const step = appearance.progress < 0 ? -1 : Math.floor(appearance.progress * STEPS);
    const key = (step + 1) * 16 + appearance.status * 2 + (appearance.done ? 1 : 0);
    let cached = this.cache.get(key);
    if (!cached) {
      cached = this.make({ ...appearance, progress: step < 0 ? -1 : step / STEPS });
      this.cache.set(key, cached);
    }
    return cached;
  }

  private make(appearance: Appearance): CachedDisc {
    const side = Math.ceil(this.half * 2 * this.ratio);
    const canvas = new OffscreenCanvas(side, side);
    const g = canvas.getContext("2d", { willReadFrequently: true });
    if (!g) throw new Error("this browser does not support 2D canvas");
    g.scale(this.ratio, this.ratio);
    g.translate(this.half, this.half);
    if (this.radius < GAUGE_RADIUS) this.dot(g, appearance);
    else this.gauge(g, appearance);
    const pixels = new Int32Array(g.getImageData(0, 0, side, side).data.buffer);
    return { bitmap: canvas.transferToImageBitmap(), sprite: { side, pixels } };
  }

  /** Draws a disc that is too small for a progress ring. It is hollow unless the peer is up or stopped. */
  private dot(g: Context2D, appearance: Appearance): void {
    const { palette, radius } = this;
    const color =
      appearance.progress < 0 ? palette.quiet : progressColor(appearance.progress, palette);
    g.beginPath();
    g.arc(0, 0, radius, 0, 2 * Math.PI);
    if (appearance.status === Status.Up || appearance.status === Status.Stopped) {
      g.fillStyle = color;
      g.fill();
      return;
    }
    g.fillStyle = palette.surface;
    g.fill();
    g.strokeStyle = appearance.status === Status.Waiting ? palette.line : color;
    g.lineWidth = Math.max(0.8, radius / 3);
    g.stroke();
  }

  private gauge(g: Context2D, appearance: Appearance): void {
    const { palette, radius } = this;
    const thick = Math.min(6, Math.max(2, radius * 0.26));
    const rim = radius - thick / 2;
    const crashed = appearance.status === Status.Crashed;
    const waiting = appearance.status === Status.Waiting;
    disc(g, radius, palette.surface);
    g.lineWidth = thick;
    if (crashed) g.setLineDash([3, 3]);
    ring(g, rim, 0, 1, crashed ? palette.quiet : mix(palette.line, palette.quiet, TRACK));
    g.setLineDash([]);
    if (appearance.progress > 0 && !crashed)
      ring(g, rim, 0, appearance.progress, progressColor(appearance.progress, palette));
    const color = progressColor(Math.max(0, appearance.progress), palette);
    // A light fill in the progress colour keeps the progress visible when zoomed out.
    const tint = appearance.done && radius < TICK_RADIUS ? 0.4 : 0.16;
    if (appearance.progress >= 0 && !crashed && !waiting) disc(g, radius - thick, color, tint);
    if (appearance.status === Status.Paused) bars(g, radius);
    if (appearance.done) tick(g, radius, palette);
  }
}

function disc(g: Context2D, radius: number, color: string, alpha = 1): void {
  g.globalAlpha = alpha;
  g.fillStyle = color;
  g.beginPath();
  g.arc(0, 0, radius, 0, 2 * Math.PI);
  g.fill();
  g.globalAlpha = 1;
}

function ring(g: Context2D, radius: number, from: number, to: number, color: string) {
  g.strokeStyle = color;
  g.beginPath();
  g.arc(0, 0, radius, (from - 0.25) * 2 * Math.PI, (to - 0.25) * 2 * Math.PI);
  g.stroke();
}

/** Draws the pause symbol at the lower right. */
function bars(g: Context2D, radius: number): void {
  const at = radius * 0.6;
  g.fillStyle = "#d9a441";
  g.fillRect(at, at - 1, 2.5, 7);
  g.fillRect(at + 4.5, at - 1, 2.5, 7);
}

/** Draws the check mark of a finished peer at the lower right. */
function tick(g: Context2D, radius: number, palette: Palette): void {
  if (radius < TICK_RADIUS) return;
  const at = radius * 0.7;
  const arm = Math.min(6, Math.max(3, radius * 0.26));
  g.fillStyle = palette.high;
  g.beginPath();
  g.arc(at, at, arm + 1, 0, 2 * Math.PI);
  g.fill();
  g.strokeStyle = palette.surface;
  g.lineWidth = 1.4;
  g.beginPath();
  g.moveTo(at - arm * 0.5, at);
  g.lineTo(at - arm * 0.1, at + arm * 0.4);
  g.lineTo(at + arm * 0.55, at - arm * 0.4);
  g.stroke();
}

/** Sprite caches for all disc sizes in a graph. */
export class DiscSizes {
  private readonly cache = new Map<number, Discs>();

  constructor(
    readonly palette: Palette,
    readonly ratio: number,
  ) {}

  /** Returns the sprite cache for a radius in pixels, after rounding the radius. */
  of(radius: number): Discs {
    // Round small radii to quarter pixels and larger ones to whole pixels.
    const step = radius < 8 ? Math.round(radius * 4) / 4 : Math.round(radius);
    let discs = this.cache.get(step);
    if (!discs) {
      if (this.cache.size >= SIZES_MAX) this.cache.clear();
      discs = new Discs(step, this.palette, this.ratio);
      this.cache.set(step, discs);
    }
    return discs;
  }
}

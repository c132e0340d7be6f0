// Holds the diagram's range and scroll position, and redraws its canvases when they change. It draws at most a few
// thousand events, and fewer arrows during interaction.

import { drawArrows } from "./draw/arrows";
import { drawAxis, drawGrid } from "./draw/axis";
import { drawDensity } from "./draw/density";
import { drawFlags, flagAt } from "./draw/flags";
import { drawCones, drawLanes, drawNames } from "./draw/lanes";
import { drawMarks } from "./draw/marks";
import type { DrawOptions } from "./draw/options";
import { drawOverlay, type Overlay } from "./draw/overlay";
import {
  clampScroll,
  type Frame,
  GUTTER_PX,
  MARGIN_PX,
  pan,
  rowHeight,
  type Span,
  secondsPerPixel,
  timeAt,
  top,
  zoom,
} from "./geometry";
import { type Hit, hit } from "./hit-test";
import type { Scene } from "./scene";

/** Time budget for drawing arrows while panning or zooming. It limits how many are drawn. */
const ARROWS_MS = 14;
const ARROWS_MIN = 250;
const ARROWS_MAX = 20_000;
/** Delay after the last interaction before a full redraw. */
const IDLE_MS = 140;
const SCALE_MIN = 0.25;
const SCALE_MAX = 6;

export interface DrawStats {
  /** Number of arrows in the visible range. */
  seen: number;
  /** Number of arrows drawn. */
  drawn: number;
  /** Drawing time in milliseconds. */
  took: number;
}

export class Viewport {
  frame: Frame = { span: [0, 1], width: 0, height: 0, row: 20, scroll: 0 };
  scene: Scene | null = null;
  overlay: Overlay = {
    ...{ cursor: null, hover: null, selected: null, path: [], found: [], foundAt: null },
  };
  /** The end of the recording, in seconds. */
  end = 1;
  private scale = 1;
  private arrowsMax = 1500;
  private moving = false;
  private baseDirty = false;
  private frameRequest = 0;
  private idleTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly base: HTMLCanvasElement,
    private readonly over: HTMLCanvasElement,
    private options: DrawOptions,
    /** Called when the user changes the range. */
    private readonly moved: (span: Span) => void,
    private readonly report: (report: DrawStats) => void,
  ) {}

  close(): void {
    clearTimeout(this.idleTimer);
    cancelAnimationFrame(this.frameRequest);
  }

  /** Width of the time axis in pixels. */
  get width(): number {
    return Math.max(1, this.frame.width - GUTTER_PX - MARGIN_PX);
  }

  resize(width: number, height: number): void {
    const ratio = devicePixelRatio || 1;
    for (const canvas of [this.base, this.over]) {
      canvas.width = Math.round(width * ratio);
      canvas.height = Math.round(height * ratio);
    }
    this.frame = { ...this.frame, width, height };
    this.layoutRows();
    // Resizing clears a canvas, so redraw immediately to avoid flicker.
    this.baseDirty = true;
    this.drawFrame();
  }

  show(scene: Scene): void {
    this.scene = scene;
    this.layoutRows();
    this.invalidate();
  }

  setOptions(change: Partial<DrawOptions>): void {
    this.options = { ...this.options, ...change };
    this.invalidate();
  }

  setOverlay(change: Partial<Overlay>): void {
    this.overlay = { ...this.overlay, ...change };
    this.schedule();
  }

  /** Sets the visible time range without notifying the `moved` callback. */
  setSpan(span: Span): void {
    if (span[0] === this.frame.span[0] && span[1] === this.frame.span[1]) return;
    this.frame = { ...this.frame, span };
    this.invalidate();
  }

  /** Zooms the time axis around `x`. A hovered event stays at exactly the same pixel. */
  zoomTime(x: number, factor: number): void {
    const { hover } = this.overlay;
    const t = hover?.at === "event" ? hover.mark.event.t : timeAt(this.frame, x);
    this.move(zoom(this.frame.span, t, factor, this.end));
  }

  /** Zooms the rows around `y`. */
  zoomRows(y: number, factor: number): void {
    const before = (y - top + this.frame.scroll) / this.frame.row;
    this.scale = Math.max(SCALE_MIN, Math.min(SCALE_MAX, this.scale * factor));
    this.layoutRows();
    this.scrollTo(before * this.frame.row - (y - top));
  }

  /** Pans by a distance in pixels. */
  pan(dx: number, dy: number): void {
    this.scrollTo(this.frame.scroll - dy);
    if (dx !== 0) this.move(pan(this.frame.span, -dx * secondsPerPixel(this.frame), this.end));
  }

  reveal(row: number): void {
    const y = row * this.frame.row;
    const room = this.frame.height - top - 2 * this.frame.row;
    if (y < this.frame.scroll) this.scrollTo(y);
    else if (y > this.frame.scroll + room) this.scrollTo(y - room);
  }

  private move(span: Span): void {
    this.frame = { ...this.frame, span };
    this.moved(span);
    this.markInteraction();
  }

  private scrollTo(scroll: number): void {
    const frame = { ...this.frame, scroll };
    this.frame = { ...frame, scroll: clampScroll(frame, this.scene?.peers.length ?? 0) };
    this.markInteraction();
  }

  /** Recomputes the row height and clamps the scroll position. */
  private layoutRows(): void {
    const rows = this.scene?.peers.length ?? 0;
    const frame = { ...this.frame, row: rowHeight(this.frame, rows, this.scale) };
    this.frame = { ...frame, scroll: clampScroll(frame, rows) };
  }

  hit(x: number, y: number): Hit | null {
    const flag = flagAt(this.options, this.frame, x, y);
    if (flag) return { at: "flag", event: flag };
    return this.scene ? hit(this.scene, this.frame, x, y, this.options.hidden) : null;
  }

  private markInteraction(): void {
    this.moving = true;
    clearTimeout(this.idleTimer);
    this.idleTimer = setTimeout(() => {
      this.moving = false;
      this.invalidate();
    }, IDLE_MS);
    this.invalidate();
  }

  private invalidate(): void {
    this.baseDirty = true;
    this.schedule();
  }

  private schedule(): void {
    if (this.frameRequest === 0) this.frameRequest = requestAnimationFrame(() => this.drawFrame());
  }

  private drawFrame(): void {
    cancelAnimationFrame(this.frameRequest);
    this.frameRequest = 0;
    if (this.frame.width === 0) return;
    if (this.baseDirty) this.drawBase();
    this.baseDirty = false;
    const g = prepared(this.over, this.frame);
    if (g && this.scene) drawOverlay(g, this.frame, this.scene, this.options, this.overlay);
  }

  private drawBase(): void {
    const g = prepared(this.base, this.frame);
    const { frame, scene, options } = this;
    if (!g || !scene) return;
    const began = performance.now();
    drawCones(g, frame, scene, options);
    drawGrid(g, frame, options);
    drawLanes(g, frame, scene, options);
    drawDensity(g, frame, scene, options);
    const arrows = drawMarks(g, frame, scene, options, () => {
      const arrowsBegan = performance.now();
      const counts = drawArrows(
        g,
        frame,
        scene,
        options,
        this.moving ? this.arrowsMax : ARROWS_MAX,
      );
      this.adaptArrowLimit(performance.now() - arrowsBegan, counts.drawn);
      return counts;
    });
    drawAxis(g, frame, options);
    drawFlags(g, frame, options);
    drawNames(g, frame, scene, options);
    this.report({ ...arrows, took: performance.now() - began });
  }

  private adaptArrowLimit(took_ms: number, drawn: number): void {
    if (drawn < ARROWS_MIN) return;
    const next = (this.arrowsMax + (drawn * ARROWS_MS) / Math.max(0.5, took_ms)) / 2;
    this.arrowsMax = Math.round(Math.max(ARROWS_MIN, Math.min(ARROWS_MAX, next)));
  }
}

function prepared(canvas: HTMLCanvasElement, frame: Frame): CanvasRenderingContext2D | null {
  const g = canvas.getContext("2d");
  if (!g) return null;
  const ratio = devicePixelRatio || 1;
  g.setTransform(ratio, 0, 0, ratio, 0, 0);
  g.clearRect(0, 0, frame.width, frame.height);
  return g;
}

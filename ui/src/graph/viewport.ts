// The main thread's side of one graph: positions, camera and hit testing. The worker renders the frames, while this
// class responds to input immediately.

import { captionOf } from "../model/caption";
import type { RunModel } from "../model/run";
import { type Camera, fitAll, type Size, toScreen, toWorld, zoomAt } from "./camera";
import { inPolygon } from "./lasso";
import { CELL_SHARE, captioned, NUMBER_RADIUS, RADIUS_MAX, radiusFor } from "./radius";
import { nearest, SpatialIndex } from "./spatial-index";
import type { LinkSummary, Placed, Report, Style, ToWorker, Unit } from "./worker-messages";

/** Approximate width of one caption character. */
const CAPTION_CHARACTER_PX = 5.8;
/** A graph narrower than this is assumed to be one of several side by side, with no toolbar. */
const TILE_PX = 460;
/** Space reserved for the gauge bars, including the gap between them and the discs. */
const BARS_PX = 44;
const TOOLS_PX = 32;
/** Space reserved for the dissemination tree's summary. */
const SUMMARY_PX = 44;
/** Minimum hit radius, however small the disc. */
const REACH_PX = 7;
/** Maximum number of pixels per frame. Denser screens get an upscaled image. */
const PIXELS_MAX = 6e6;

const NOTHING: Placed = {
  ...{ units: new Int32Array(0), coords: new Float32Array(0), sizes: null },
  ...{ gap: 1, inner: null, isNew: true },
};

/** Returns two opposite corners of a square that bounds the points at any rotation about (0, 0). */
function cornersAround(coords: Float32Array): Float32Array {
  let far = 0;
  for (let i = 0; i < coords.length; i += 2)
    far = Math.max(far, Math.hypot(coords[i] ?? 0, coords[i + 1] ?? 0));
  return Float32Array.of(-far, -far, far, far);
}

/** Displays a viewport's frames. */
export interface Viewer {
  show(bitmap: ImageBitmap, transform: string): void;
  /** Called when the camera or the layout changes. */
  moved(transform: string): void;
  report(report: Report): void;
}

/** A message to the worker, before the render client adds the graph id. */
type ToRenderLoop = { [W in ToWorker as W["type"]]: Omit<W, "graphId"> }[ToWorker["type"]];

export class Viewport {
  placed: Placed = NOTHING;
  camera: Camera = { x: 0, y: 0, scale: 100 };
  size: Size = { width: 0, height: 0 };
  report: Report | null = null;
  /** Number of frames received. */
  painted_count = 0;
  private index = new SpatialIndex(NOTHING);
  private painted: Camera = this.camera;
  private viewer: Viewer | null = null;
  /** Whether the user has moved the camera, which disables automatic fitting. */
  private userMoved = false;
  private fitScale = 100;
  /** The peer to centre on as soon as it is shown. */
  private awaited: number | null = null;
  /** Space reserved for text below the graph, in pixels. */
  private below = 0;
  /** Space reserved for the gauge bars around the graph, in pixels. */
  private bars = 0;
  /** Whether captions are disabled. */
  private plain = false;
  private lastProbe = 0;
  private readonly pendingProbes = new Map<number, (link: LinkSummary | null) => void>();

  constructor(
    readonly model: RunModel,
    private readonly post: (message: ToRenderLoop) => void,
  ) {}

  attach(viewer: Viewer): void {
    this.viewer = viewer;
  }

  /** Stops displaying frames, but keeps the positions and the camera. */
  detach(): void {
    this.viewer = null;
    this.size = { width: 0, height: 0 };
    this.sendCamera();
  }

  /** Receives new positions from the worker. */
  place(placed: Placed): void {
    this.placed = placed;
    this.index = new SpatialIndex(placed);
    if (placed.isNew) this.userMoved = false;
    if (!this.userMoved) this.fit();
    if (this.awaited !== null) this.goTo(this.awaited);
    this.viewer?.moved(this.transform());
  }

  /** Displays a frame, then acknowledges it so that the worker can render the next. */
  draw(bitmap: ImageBitmap, camera: Camera, report: Report): void {
    this.painted = camera;
    this.painted_count += 1;
    this.report = report;
    if (this.viewer) {
      this.viewer.show(bitmap, this.transform());
      this.viewer.report(report);
    } else bitmap.close();
    requestAnimationFrame(() => this.post({ type: "shown" }));
  }

  /** Returns the CSS transform that aligns the last frame with the current camera. */
  private transform(): string {
    const [was, is] = [this.painted, this.camera];
    const k = is.scale / was.scale;
    const x = (this.size.width / 2) * (1 - k) + (was.x - is.x) * is.scale;
    const y = (this.size.height / 2) * (1 - k) + (was.y - is.y) * is.scale;
    return `matrix(${k}, 0, 0, ${k}, ${x}, ${y})`;
  }

  private sendCamera(): void {
    const { size, camera } = this;
    const pixels = Math.max(1, size.width * size.height);
    const ratio = Math.min(devicePixelRatio || 1, Math.sqrt(PIXELS_MAX / pixels));
    this.post({ type: "look", size, ratio, camera });
    this.viewer?.moved(this.transform());
  }

  /** Sets the canvas size in CSS pixels. */
  resize(width: number, height: number): void {
    this.size = { width, height };
    if (this.userMoved) this.sendCamera();
    else this.fit();
  }

  fit(): void {
    this.userMoved = false;
    const { x, y } = this.margin();
    // Shift the graph down so that the toolbar does not cover the bars.
    const below = this.bars > 0 ? -TOOLS_PX : this.below;
    const { coords } = this.placed;
    const shown = this.bars > 0 ? cornersAround(coords) : coords;
    const camera = fitAll(shown, this.size, { x, y: y + below / 2 });
    this.camera = { ...camera, y: camera.y + below / 2 / camera.scale };
    this.fitScale = camera.scale;
    this.sendCamera();
  }

  /** Zooms to fit after the available space changes, unless the user has moved the camera. */
  refit(): void {
    if (!this.userMoved && this.size.width > 0) this.fit();
  }

  /** Returns the margin reserved for captions and the toolbar, in pixels. */
  private margin(): { x: number; y: number } {
    const { units } = this.placed;
    const groups = this.report?.groups ?? [];
    if (this.model.aggregated) return { x: 40, y: 84 };
    // Gauge bars replace the captions, so the margin needs to fit only the bars.
    if (this.bars > 0) return { x: this.bars + 24, y: this.bars + 44 };
    if (this.plain) return { x: 26, y: 30 };
    if (this.size.width < TILE_PX) return { x: 26, y: 40 };
    if (!captioned(units.length, this.size.width)) return { x: 36, y: 58 };
    let longest = groups.reduce((most, card) => Math.max(most, card.name.length + 6), 8);
    for (const unit of units)
      if (unit > 0) longest = Math.max(longest, captionOf(this.model, unit).length);
    // Leave room for the largest group disc.
    const wide = RADIUS_MAX * (Math.max(1, ...(this.placed.sizes ?? [])) - 1);
    const x = 30 + longest * CAPTION_CHARACTER_PX + wide;
    return { x: Math.min(x, this.size.width * 0.36), y: 74 + wide };
  }

  zoom(at: [number, number], factor: number): void {
    this.go(zoomAt(this.camera, this.size, at, factor, this.fitScale));
  }

  pan(dx: number, dy: number): void {
    const { x, y, scale } = this.camera;
    this.go({ scale, x: x - dx / scale, y: y - dy / scale });
  }

  centre(at: [number, number]): void {
    this.pan(this.size.width / 2 - at[0], this.size.height / 2 - at[1]);
  }

  /** Centres on a peer and zooms in far enough to distinguish it, unless it is plain to see already. */
  goTo(peer: number): void {
    const at = this.indexOf(peer);
    // If the peer's group is still being expanded, centre on the peer once its position arrives.
    this.awaited = at < 0 ? peer : null;
    if (at < 0 || this.isPlainToSee(at)) return;
    const [x, y] = [this.placed.coords[2 * at] ?? 0, this.placed.coords[2 * at + 1] ?? 0];
    const close = 40 / Math.max(1e-9, this.placed.inner ?? this.placed.gap);
    this.go({ x, y, scale: Math.max(this.camera.scale, Math.min(close, this.fitScale * 40)) });
  }

  /** Whether a peer's disc is wholly on the screen, and large enough to show its number. */
  private isPlainToSee(index: number): boolean {
    const [x, y] = this.at(index);
    const radius = this.radius(index);
    const toEdge = Math.min(x, y, this.size.width - x, this.size.height - y);
    return !this.model.aggregated && radius >= NUMBER_RADIUS && toEdge >= radius;
  }

  private go(camera: Camera): void {
    this.userMoved = true;
    this.camera = camera;
    this.sendCamera();
  }

  style(style: Partial<Style>): void {
    if (style.layout) this.below = style.layout === "tree" ? SUMMARY_PX : 0;
    if (style.plain !== undefined) this.plain = style.plain;
    if (style.bar !== undefined) this.bars = style.bar === null ? 0 : BARS_PX;
    this.post({ type: "style", style });
    if (style.bar !== undefined) this.refit();
  }

  setTree(parents: Float64Array): void {
    this.post({ type: "tree", parents });
  }

  /** Drags a disc. `held` is false on release. */
  drag(index: number, at: [number, number], held: boolean): void {
    const [x, y] = toWorld(this.camera, this.size, ...at);
    this.userMoved = true;
    this.placed.coords.set([x, y], 2 * index);
    this.index = new SpatialIndex(this.placed);
    this.post({ type: "drag", unit: this.placed.units[index] ?? 0, x, y, held });
    this.viewer?.moved(this.transform());
  }

  /** Returns the index of a peer's disc or of its group's cell, or -1 if it is not shown. */
  indexOf(peer: number): number {
    const { units } = this.placed;
    const at = units.indexOf(peer);
    return at >= 0 || !this.model.aggregated ? at : this.model.groups.of(peer);
  }

  /** Returns the screen position of a disc. */
  at(index: number): [number, number] {
    const { coords } = this.placed;
    return toScreen(this.camera, this.size, coords[2 * index] ?? 0, coords[2 * index + 1] ?? 0);
  }

  /** Returns the radius of a disc, or half the side of a cell, in pixels. */
  radius(index: number): number {
    const { units, gap, inner, sizes } = this.placed;
    const { scale } = this.camera;
    if (!this.model.aggregated) return radiusFor(gap * scale) * (sizes?.[index] ?? 1);
    return (units[index] ?? 0) < 0
      ? Math.max(1, (gap * scale * CELL_SHARE) / 2)
      : radiusFor((inner ?? 0) * scale);
  }

  /** The grid spacing of the cells in pixels, or 0 if there are no cells. */
  get cell(): number {
    return this.model.aggregated ? this.placed.gap * this.camera.scale : 0;
  }

  /** Returns the disc or cell at a screen position, or -1. */
  hit(at: [number, number]): number {
    const point = toWorld(this.camera, this.size, ...at);
    return nearest(this.index, point, (index) => {
      const isCell = this.model.aggregated && (this.placed.units[index] ?? 0) < 0;
      // Extend a cell's hit radius to its corners. Where radii overlap, the nearest cell wins.
      const reach = isCell ? this.radius(index) * Math.SQRT2 : this.radius(index) + 3;
      return Math.max(REACH_PX, reach) / this.camera.scale;
    });
  }

  /** Asks the worker which link is at a screen position. */
  probe(at: [number, number]): Promise<LinkSummary | null> {
    this.lastProbe += 1;
    const probeId = this.lastProbe;
    // Only the latest query matters, so resolve earlier ones with null.
    for (const [other, answer] of this.pendingProbes) {
      this.pendingProbes.delete(other);
      answer(null);
    }
    this.post({ type: "probe", probeId, at });
    return new Promise((answer) => this.pendingProbes.set(probeId, answer));
  }

  /** Resolves a pending `probe` with the worker's reply. */
  probed(probeId: number, link: LinkSummary | null): void {
    this.pendingProbes.get(probeId)?.(link);
    this.pendingProbes.delete(probeId);
  }

  /** Returns the peers and groups inside a lasso given in screen coordinates. */
  within(lasso: readonly [number, number][]): Unit[] {
    const out: Unit[] = [];
    this.placed.units.forEach((unit, i) => {
      if (inPolygon(this.at(i), lasso)) out.push(unit);
    });
    return out;
  }
}

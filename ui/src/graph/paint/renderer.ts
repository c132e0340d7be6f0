// Renders one frame in layers: partition backgrounds, links, discs, labels, and messages in flight on top.

import type { Sides } from "../../model/partition";
import { type Camera, type Size, toScreen } from "../camera";
import { radiusFor } from "../radius";
import type { RelationReport, Style } from "../worker-messages";
import { cellSide, drawCells } from "./cells";
import { DiscSizes } from "./discs";
import { dotSprite } from "./dot-sprite";
import { drawFaultMarkers, type FaultMarker } from "./fault-markers";
import { drawBars, drawCircle } from "./key-ring";
import { captions, halo, numbers, siteLabels } from "./labels";
import type { Link } from "./links";
import { Particles } from "./particles";
import { backgroundRadius, sideColor } from "./partition";
import { pack, Raster } from "./raster";
import { drawRelations } from "./relations";
import type { Scene } from "./scene";
import type { StrokeContext } from "./stroke-style";
import { type Context2D, drawCurves, LineRaster } from "./strokes";

/** Maximum link count for drawing with canvas paths. Larger graphs use the software rasterizer. */
const CURVED_MAX = 300;
/** Maximum disc count for drawing with canvas paths. */
const CANVAS_DISCS_MAX = 120;

/** An edge of the dissemination tree, as disc indices. */
export interface ViewBranch {
  from: number;
  to: number;
  /** Whether the edge lies on the path to the selected peer. */
  onPath: boolean;
}

/** Everything needed to render one frame. */
export interface View {
  scene: Scene;
  camera: Camera;
  size: Size;
  /** Device pixels per CSS pixel. */
  ratio: number;
  /** Spacing between discs, in world units. */
  gap: number;
  /** Spacing between the peers inside a cell, in world units. */
  inner: number | null;
  context: StrokeContext;
  /** The sides of the active partition. */
  sides: Sides | null;
  /** Cut or degraded links, which get a marker. */
  broken: readonly FaultMarker[];
  /** The discs that stay undimmed, or null if no disc is dimmed. */
  lit: ReadonlySet<number> | null;
  /** Discs with a highlight ring, and the ring's colour. */
  rings: readonly [number, string][];
  /** The dissemination tree, drawn over the links. */
  branches: readonly ViewBranch[];
  captions: boolean;
  style: Style;
  /** The peer whose relations are highlighted, if any. */
  highlighted: number | null;
  /** Whether the discs are placed on a key ring. */
  isCircle: boolean;
  /** Site labels and their positions. */
  names: readonly [string, [number, number]][];
}

/** Opacity of dimmed discs, and of discs whose state is still loading after a seek. */
const FAINT = 0.25;

function alphaOf(scene: Scene, lit: ReadonlySet<number> | null, index: number): number {
  const isLit = lit === null || lit.has(index);
  return isLit && !scene.isLoading(scene.units[index] ?? 0) ? 1 : FAINT;
}

/** Owns the canvas and raster buffers of one graph. */
export class Renderer {
  readonly particles = new Particles();
  /** Number of neighbor links drawn in the last frame, and their total. */
  related: RelationReport = { drawn: 0, known: 0 };
  /** The value of the longest gauge bar in the last frame. */
  longest = 0;
  private readonly canvas = new OffscreenCanvas(1, 1);
  private readonly ctx: Context2D;
  private readonly raster = new Raster();
  private readonly still = new Raster();
  private readonly animated = new Raster();
  private discs: DiscSizes | null = null;
  private view: View | null = null;

  constructor() {
    const ctx = this.canvas.getContext("2d", { willReadFrequently: true });
    if (!ctx) throw new Error("this browser does not support 2D canvas");
    this.ctx = ctx;
  }

  /** Renders a frame synchronously. */
  paint(view: View, links: readonly Link[]): void {
    this.begin(view, links.length);
    if (this.curved(view, links.length)) drawCurves(this.ctx, links, view.context);
    else for (const link of links) this.lines?.draw(link);
    this.end(view, links.length);
  }

  private lines: LineRaster | null = null;

  /** Renders a frame incrementally, yielding after every `batch` links. */
  *inSteps(view: View, links: readonly Link[], batch: number): Generator<void> {
    this.begin(view, CURVED_MAX + 1 + links.length);
    for (const [i, link] of links.entries()) {
      this.lines?.draw(link);
      if (i % batch === batch - 1) yield;
    }
    this.end(view, CURVED_MAX + 1 + links.length);
  }

  /** Returns whether the graph is small enough to draw with the canvas API and curved links. */
  curved(view: View, links: number): boolean {
    return (
      links <= CURVED_MAX && view.scene.count <= CANVAS_DISCS_MAX && !view.scene.model.aggregated
    );
  }

  private begin(view: View, links: number): void {
    this.view = view;
    const { size, ratio, context } = view;
    const [width, height] = [Math.round(size.width * ratio), Math.round(size.height * ratio)];
    if (this.canvas.width !== width || this.canvas.height !== height) {
      this.canvas.width = width;
      this.canvas.height = height;
    }
    const { palette } = context;
    if (this.discs?.palette !== palette || this.discs.ratio !== ratio)
      this.discs = new DiscSizes(palette, ratio);
    this.raster.begin(width, height, pack(palette.paper));
    this.partitionBackgrounds(view);
    if (view.scene.model.aggregated) this.cells(view);
    this.lines = new LineRaster(this.raster, context, links, ratio);
    if (this.curved(view, links)) this.flush();
  }

  /** Copies the raster to the canvas. Later layers are drawn directly on the canvas. */
  private flush(): void {
    this.ctx.setTransform(1, 0, 0, 1, 0, 0);
    this.raster.put(this.ctx);
    const ratio = this.view?.ratio ?? 1;
    this.ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
  }

  private end(view: View, links: number): void {
    this.lines?.end();
    const visible = this.visibleDiscs(view);
    const isCurved = this.curved(view, links);
    const hasOverlay = view.isCircle || view.scene.model.relations.links > 0;
    // Relations and the key ring need the canvas API, and must be drawn before the discs.
    if (hasOverlay && !isCurved) this.flush();
    if (hasOverlay) this.overlay(view);
    if (isCurved || hasOverlay) {
      this.branches(view, true);
      this.faultMarkers(view, true);
      this.discsOnCanvas(view, visible);
    } else {
      this.branches(view, false);
      this.discsOnRaster(view, visible);
      this.flush();
      this.faultMarkers(view, false);
    }
    this.marks(view, visible);
  }

  /** Draws the neighbor relations and the key ring. */
  private overlay(view: View): void {
    const { scene, camera, size, style, isCircle, highlighted, context } = view;
    const at = (peer: number): [number, number] | null => {
      const index = scene.indexOf(peer);
      const [x, y] = (isCircle && scene.model.positions.get(peer)) || [null, 0];
      if (index < 0) return null;
      return x === null ? this.at(index) : toScreen(camera, size, 2 * x - 1, 2 * y - 1);
    };
    const ring = { scene, camera, size, style, highlighted, radius: context.radius };
    if (isCircle) drawCircle(this.ctx, ring);
    this.related = drawRelations(this.ctx, {
      scene,
      camera,
      size,
      style,
      at,
      highlighted,
      isCircle,
    });
    this.longest = isCircle ? drawBars(this.ctx, ring) : 0;
  }

  private partitionBackgrounds({ scene, sides, context, ...view }: View): void {
    if (!sides || scene.model.aggregated) return;
    const { palette } = context;
    const radius = backgroundRadius(radiusFor(view.gap * view.camera.scale));
    const spots = sides.counts.map((_, side) =>
      dotSprite(radius, sideColor(side, palette), view.ratio),
    );
    for (let i = 0; i < scene.count; i++) {
      const unit = scene.units[i] ?? 0;
      const sprite = spots[unit > 0 ? (sides.of[unit] ?? 0) : -1];
      const [x, y] = this.at(i);
      if (sprite) this.raster.blit(sprite, x * view.ratio, y * view.ratio);
    }
  }

  private cells({ scene, camera, size, ratio, gap, context }: View): void {
    const expanded = new Set<number>();
    for (const peer of scene.model.members.keys()) expanded.add(scene.model.groups.of(peer));
    const { palette } = context;
    drawCells(this.raster, scene, cellSide(gap, camera), expanded, {
      camera,
      size,
      palette,
      ratio,
    });
  }

  private branches({ branches, context, ...view }: View, onCanvas: boolean): void {
    const { quiet, accent } = context.palette;
    const thin = Math.max(1, Math.min(3, context.radius * 0.25));
    const faint = branches.length > 200 ? 0.5 : 0.85;
    for (const { from, to, onPath } of branches) {
      const [a, b] = [this.at(from), this.at(to)];
      const [color, wide] = onPath ? [accent, thin + 2] : [quiet, thin];
      if (onCanvas) {
        this.ctx.strokeStyle = color;
        this.ctx.lineWidth = wide;
        this.ctx.beginPath();
        this.ctx.moveTo(...a);
        this.ctx.lineTo(...b);
        this.ctx.stroke();
      } else {
        const { ratio } = view;
        const [x0, y0, x1, y1] = [a[0] * ratio, a[1] * ratio, b[0] * ratio, b[1] * ratio];
        this.raster.taper(x0, y0, x1, y1, wide * 1.6 * ratio, pack(color), onPath ? 1 : faint);
      }
    }
  }

  private faultMarkers({ broken, context }: View, isCurved: boolean): void {
    const at = (index: number) => this.at(index);
    const radius = (index: number) => this.radius(index);
    drawFaultMarkers(this.ctx, broken, { at, radius, isCurved, palette: context.palette });
  }

  private at(index: number): [number, number] {
    const { view } = this;
    if (!view) return [0, 0];
    const { coords } = view.scene;
    const [x, y] = [coords[2 * index] ?? 0, coords[2 * index + 1] ?? 0];
    return toScreen(view.camera, view.size, x, y);
  }

  private radius(index: number): number {
    const { view } = this;
    if (!view) return 0;
    const { scene, camera } = view;
    if (scene.model.aggregated) return radiusFor((view.inner ?? 0) * camera.scale);
    return radiusFor(view.gap * camera.scale) * (scene.sizes?.[index] ?? 1);
  }

  /** Returns the indices of the visible discs, excluding cells. */
  private visibleDiscs({ scene, size }: View): number[] {
    const out: number[] = [];
    const first = scene.model.aggregated ? scene.model.groups.count : 0;
    for (let i = first; i < scene.count; i++) {
      const [x, y] = this.at(i);
      const margin = this.radius(i) + 4;
      if (x < -margin || y < -margin || x > size.width + margin || y > size.height + margin)
        continue;
      out.push(i);
    }
    return out;
  }

  private discsOnCanvas({ scene, lit }: View, visible: readonly number[]): void {
    for (const i of visible) {
      this.ctx.globalAlpha = alphaOf(scene, lit, i);
      this.discs?.of(this.radius(i)).draw(this.ctx, scene.appearance(i), ...this.at(i));
    }
    this.ctx.globalAlpha = 1;
  }

  private discsOnRaster({ scene, lit }: View, visible: readonly number[]): void {
    for (const i of visible) {
      const alpha = alphaOf(scene, lit, i);
      this.discs?.of(this.radius(i)).raster(this.raster, scene.appearance(i), ...this.at(i), alpha);
    }
  }

  private marks(view: View, visible: readonly number[]): void {
    const { scene, lit } = view;
    const { palette } = view.context;
    const at = (index: number) => this.at(index);
    const radius = (index: number) => this.radius(index);
    for (const [index, color] of view.rings)
      halo(this.ctx, at(index), radius(index) + 3, color, Math.min(2, 0.6 + radius(index) / 5));
    const named = lit === null ? visible : visible.filter((i) => lit.has(i));
    const context = { scene, visible: named, at, radius, palette };
    numbers(this.ctx, context);
    if (view.captions) captions(this.ctx, context, view.size.width);
    siteLabels(this.ctx, view.names, palette.quiet);
  }

  /** Returns the rendered frame with the messages in flight at `now`. Can be called only once per frame. */
  bitmap(now: number): ImageBitmap {
    const { view } = this;
    if (view && this.particles.busy) {
      this.still.take(this.ctx);
      return this.animate(now);
    }
    return this.canvas.transferToImageBitmap();
  }

  /** Returns the last frame again, with the messages in flight advanced to `now`. */
  animate(now: number): ImageBitmap {
    const { view, animated } = this;
    animated.copy(this.still);
    if (view)
      this.particles.draw(animated, now, {
        ...{ red: view.context.palette.low, paper: view.context.palette.paper },
        ...{ radius: view.context.radius, ratio: view.ratio },
        ...{ focus: view.context.focus, isCurved: view.scene.count <= CANVAS_DISCS_MAX },
        ...{ at: (index) => this.at(index), reach: (index) => this.radius(index) },
      });
    this.ctx.setTransform(1, 0, 0, 1, 0, 0);
    animated.put(this.ctx);
    return this.canvas.transferToImageBitmap();
  }
}

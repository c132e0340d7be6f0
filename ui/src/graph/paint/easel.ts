// Renders one frame in layers: partition backgrounds, links, discs, labels, and messages in flight on top.

import type { Sides } from "../../model/partition";
import { type Camera, type Size, toScreen } from "../camera";
import { radiusFor } from "../radius";
import type { RelationReport, Style } from "../talk";
import { type BrokenLink, drawBroken } from "./broken";
import { cellSide, drawCells } from "./cells";
import { drawBars, drawCircle } from "./circle";
import { Comets } from "./comets";
import { DiscSizes } from "./discs";
import type { Link } from "./links";
import type { StrokeContext } from "./look";
import { captions, halo, numbers, placeNames } from "./marks";
import { pack, Raster } from "./raster";
import { drawRelations } from "./relations";
import type { Scene } from "./scene";
import { groundRadius, sideColor } from "./sides";
import { spot } from "./spot";
import { drawCurves, LineRaster, type Pen } from "./strokes";

/** Limits for drawing with canvas paths and curved links. Larger graphs use the software raster. */
const CURVED_MAX = 300;
const CANVAS_DISCS_MAX = 120;

/** An edge of the tree of first deliveries, as disc indices. */
export interface ViewBranch {
  from: number;
  to: number;
  /** Whether it lies on the path to the selected peer. */
  onWay: boolean;
}

/** Everything needed to render one frame. */
export interface View {
  scene: Scene;
  camera: Camera;
  size: Size;
  /** Device pixels per CSS pixel. */
  ratio: number;
  /** Spacing between discs, and between the peers inside a cell, in world units. */
  gap: number;
  inner: number | null;
  context: StrokeContext;
  /** The sides of the active partition. */
  sides: Sides | null;
  /** Cut or degraded links, which get a marker. */
  broken: readonly BrokenLink[];
  /** The discs that are not dimmed, or null if none is dimmed. */
  lit: ReadonlySet<number> | null;
  /** Discs with a highlight ring, and the ring's colour. */
  rings: readonly [number, string][];
  /** The tree of first deliveries, drawn over the links. */
  branches: readonly ViewBranch[];
  captions: boolean;
  style: Style;
  /** The peer whose relations are highlighted, if any. */
  meant: number | null;
  /** Whether the discs are placed on a key ring. */
  isCircle: boolean;
  /** Site labels and their positions. */
  names: readonly [string, [number, number]][];
}

/** Opacity of dimmed discs, and of discs whose state is still loading after a seek. */
const FAINT = 0.25;

function alphaOf(scene: Scene, lit: ReadonlySet<number> | null, index: number): number {
  const isMeant = lit === null || lit.has(index);
  return isMeant && !scene.isUntold(scene.units[index] ?? 0) ? 1 : FAINT;
}

/** Owns the canvas and raster buffers of one graph. */
export class Easel {
  readonly comets = new Comets();
  /** Statistics of the last frame: the relation lines, and the value of the longest bar. */
  related: RelationReport = { drawn: 0, known: 0 };
  longest = 0;
  private readonly canvas = new OffscreenCanvas(1, 1);
  private readonly pen: Pen;
  private readonly raster = new Raster();
  private readonly still = new Raster();
  private readonly sky = new Raster();
  private discs: DiscSizes | null = null;
  private view: View | null = null;

  constructor() {
    const pen = this.canvas.getContext("2d", { willReadFrequently: true });
    if (!pen) throw new Error("this browser does not support 2D canvas");
    this.pen = pen;
  }

  /** Renders a frame synchronously. */
  paint(view: View, links: readonly Link[]): void {
    this.begin(view, links.length);
    if (this.curved(view, links.length)) drawCurves(this.pen, links, view.context);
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

  /** Returns whether links are drawn as curves and discs with the canvas API. */
  curved(view: View, links: number): boolean {
    return (
      links <= CURVED_MAX && view.scene.count <= CANVAS_DISCS_MAX && !view.scene.bench.aggregated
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
    this.grounds(view);
    if (view.scene.bench.aggregated) this.cells(view);
    this.lines = new LineRaster(this.raster, context, links, ratio);
    if (this.curved(view, links)) this.flush();
  }

  /** Copies the raster to the canvas. Later layers are drawn directly on the canvas. */
  private flush(): void {
    this.pen.setTransform(1, 0, 0, 1, 0, 0);
    this.raster.put(this.pen);
    const ratio = this.view?.ratio ?? 1;
    this.pen.setTransform(ratio, 0, 0, ratio, 0, 0);
  }

  private end(view: View, links: number): void {
    this.lines?.end();
    const visible = this.inSight(view);
    const isCurved = this.curved(view, links);
    const hasOverlay = view.isCircle || view.scene.bench.relations.links > 0;
    // The overlay lies under the discs and can only be drawn on the canvas.
    if (hasOverlay && !isCurved) this.flush();
    if (hasOverlay) this.overlay(view);
    if (isCurved || hasOverlay) {
      this.branches(view, true);
      this.signs(view, true);
      this.discsOnCanvas(view, visible);
    } else {
      this.branches(view, false);
      this.discsInMemory(view, visible);
      this.flush();
      this.signs(view, false);
    }
    this.marks(view, visible);
  }

  /** Draws the neighbor relations and the key ring. */
  private overlay(view: View): void {
    const { scene, camera, size, style, isCircle, meant, context } = view;
    const at = (peer: number): [number, number] | null => {
      const index = scene.indexOf(peer);
      const [x, y] = (isCircle && scene.bench.positions.get(peer)) || [null, 0];
      if (index < 0) return null;
      return x === null ? this.at(index) : toScreen(camera, size, 2 * x - 1, 2 * y - 1);
    };
    const ring = { scene, camera, size, style, meant, radius: context.radius };
    if (isCircle) drawCircle(this.pen, ring);
    this.related = drawRelations(this.pen, { scene, camera, size, style, at, meant, isCircle });
    this.longest = isCircle ? drawBars(this.pen, ring) : 0;
  }

  private grounds({ scene, sides, context, ...view }: View): void {
    if (!sides || scene.bench.aggregated) return;
    const { palette } = context;
    const radius = groundRadius(radiusFor(view.gap * view.camera.scale));
    const spots = sides.counts.map((_, side) => spot(radius, sideColor(side, palette), view.ratio));
    for (let i = 0; i < scene.count; i++) {
      const unit = scene.units[i] ?? 0;
      const sprite = spots[unit > 0 ? (sides.of[unit] ?? 0) : -1];
      const [x, y] = this.at(i);
      if (sprite) this.raster.blit(sprite, x * view.ratio, y * view.ratio);
    }
  }

  private cells({ scene, camera, size, ratio, gap, context }: View): void {
    const looked = new Set<number>();
    for (const peer of scene.bench.members.keys()) looked.add(scene.bench.groups.of(peer));
    const { palette } = context;
    drawCells(this.raster, scene, cellSide(gap, camera), looked, { camera, size, palette, ratio });
  }

  private branches({ branches, context, ...view }: View, onCanvas: boolean): void {
    const { quiet, accent } = context.palette;
    const thin = Math.max(1, Math.min(3, context.radius * 0.25));
    const faint = branches.length > 200 ? 0.5 : 0.85;
    for (const { from, to, onWay } of branches) {
      const [a, b] = [this.at(from), this.at(to)];
      const [color, wide] = onWay ? [accent, thin + 2] : [quiet, thin];
      if (onCanvas) {
        this.pen.strokeStyle = color;
        this.pen.lineWidth = wide;
        this.pen.beginPath();
        this.pen.moveTo(...a);
        this.pen.lineTo(...b);
        this.pen.stroke();
      } else {
        const { ratio } = view;
        const [x0, y0, x1, y1] = [a[0] * ratio, a[1] * ratio, b[0] * ratio, b[1] * ratio];
        this.raster.taper(x0, y0, x1, y1, wide * 1.6 * ratio, pack(color), onWay ? 1 : faint);
      }
    }
  }

  /** Draws the markers on cut and degraded links. */
  private signs({ broken, context }: View, bowed: boolean): void {
    const at = (index: number) => this.at(index);
    const radius = (index: number) => this.radius(index);
    drawBroken(this.pen, broken, { at, radius, bowed, palette: context.palette });
  }

  /** Returns the screen position of a disc. */
  private at(index: number): [number, number] {
    const { view } = this;
    if (!view) return [0, 0];
    const { places } = view.scene;
    const [x, y] = [places[2 * index] ?? 0, places[2 * index + 1] ?? 0];
    return toScreen(view.camera, view.size, x, y);
  }

  /** Returns the radius of a disc in pixels. */
  private radius(index: number): number {
    const { view } = this;
    if (!view) return 0;
    const { scene, camera } = view;
    if (scene.bench.aggregated) return radiusFor((view.inner ?? 0) * camera.scale);
    return radiusFor(view.gap * camera.scale) * (scene.sizes?.[index] ?? 1);
  }

  /** Returns the indices of the visible discs, excluding cells. */
  private inSight({ scene, size }: View): number[] {
    const out: number[] = [];
    const first = scene.bench.aggregated ? scene.bench.groups.count : 0;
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
      this.pen.globalAlpha = alphaOf(scene, lit, i);
      this.discs?.of(this.radius(i)).draw(this.pen, scene.look(i), ...this.at(i));
    }
    this.pen.globalAlpha = 1;
  }

  private discsInMemory({ scene, lit }: View, visible: readonly number[]): void {
    for (const i of visible) {
      const alpha = alphaOf(scene, lit, i);
      this.discs?.of(this.radius(i)).raster(this.raster, scene.look(i), ...this.at(i), alpha);
    }
  }

  private marks(view: View, visible: readonly number[]): void {
    const { scene, lit } = view;
    const { palette } = view.context;
    const at = (index: number) => this.at(index);
    const radius = (index: number) => this.radius(index);
    for (const [index, color] of view.rings)
      halo(this.pen, at(index), radius(index) + 3, color, Math.min(2, 0.6 + radius(index) / 5));
    const named = lit === null ? visible : visible.filter((i) => lit.has(i));
    const ground = { scene, visible: named, at, radius, palette };
    numbers(this.pen, ground);
    if (view.captions) captions(this.pen, ground);
    placeNames(this.pen, view.names, palette.quiet);
  }

  /** Returns the rendered frame with the messages in flight at `now`. Can be called only once per frame. */
  bitmap(now: number): ImageBitmap {
    const { view } = this;
    if (view && this.comets.busy) {
      this.still.take(this.pen);
      return this.fly(now);
    }
    return this.canvas.transferToImageBitmap();
  }

  /** Returns the last frame again, with the messages in flight advanced to `now`. */
  fly(now: number): ImageBitmap {
    const { view, sky } = this;
    sky.copy(this.still);
    if (view)
      this.comets.draw(sky, now, {
        ...{ red: view.context.palette.low, paper: view.context.palette.paper },
        ...{ radius: view.context.radius, ratio: view.ratio },
        ...{ focus: view.context.focus, bowed: view.scene.count <= CANVAS_DISCS_MAX },
        ...{ at: (index) => this.at(index), reach: (index) => this.radius(index) },
      });
    this.pen.setTransform(1, 0, 0, 1, 0, 0);
    sky.put(this.pen);
    return this.canvas.transferToImageBitmap();
  }
}

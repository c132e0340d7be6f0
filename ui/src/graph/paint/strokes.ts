// Draws each link as a stroke that tapers from sender to receiver. See links.ts for its width and opacity.

import { Density } from "./density";
import { type Link, opacity, touches } from "./links";
import { pack, type Raster, type Rgb } from "./raster";
import { type Stroke, type StrokeContext, Strokes } from "./stroke-style";

/** How far a link curves to its right, as a fraction of its length. This separates the two directions. */
const CURVATURE = 0.09;

export type Context2D = OffscreenCanvasRenderingContext2D;

export function controlPoint(a: [number, number], b: [number, number]): [number, number] {
  return [
    (a[0] + b[0]) / 2 - (b[1] - a[1]) * CURVATURE,
    (a[1] + b[1]) / 2 + (b[0] - a[0]) * CURVATURE,
  ];
}

/** Draws links as curves, which is only fast enough for small graphs. */
export function drawCurves(g: Context2D, links: readonly Link[], context: StrokeContext): void {
  const strokes = new Strokes(context, links.length);
  for (const link of links) {
    const stroke = strokes.of(link);
    if (!stroke) continue;
    g.globalAlpha = stroke.alpha;
    g.fillStyle = stroke.color;
    g.fill(curve(stroke));
  }
  g.globalAlpha = 1;
}

/** Returns a shape that tapers from the sender's rim to a point at the receiver's. */
function curve({ start, end, a, b, wide }: Stroke): Path2D {
  const length = Math.hypot(b[0] - a[0], b[1] - a[1]);
  const [nx, ny] = [(-(b[1] - a[1]) / length) * (wide / 2), ((b[0] - a[0]) / length) * (wide / 2)];
  const [mx, my] = controlPoint(a, b);
  const path = new Path2D();
  path.moveTo(start[0] + nx, start[1] + ny);
  path.quadraticCurveTo(mx + nx * 0.6, my + ny * 0.6, end[0], end[1]);
  path.quadraticCurveTo(mx - nx * 0.6, my - ny * 0.6, start[0] - nx, start[1] - ny);
  path.closePath();
  return path;
}

/** Above this count, links are drawn as a density map. */
const DENSITY_FROM = 1500;
/** Opacity factor of the density map while a disc is hovered. */
const DIMMED = 0.3;

/** Draws links as straight lines into the raster. Thousands take only a few milliseconds. */
export class LineRaster {
  private readonly packed = new Map<string, Rgb>();
  private readonly strokes: Strokes;
  private readonly density: Density | null;
  /** Highlighted links, which are drawn on top of the density map. */
  private readonly above: Link[] = [];

  constructor(
    private readonly raster: Raster,
    private readonly context: StrokeContext,
    count: number,
    private readonly ratio: number,
  ) {
    const { width, height } = context.size;
    this.strokes = new Strokes(context, Math.min(count, DENSITY_FROM));
    const [wide, high] = [Math.round(width * ratio), Math.round(height * ratio)];
    this.density = count > DENSITY_FROM ? new Density(wide, high) : null;
  }

  draw(link: Link): void {
    const { focus, selected, chosen } = this.context;
    const isHighlighted = touches(link, focus) || touches(link, selected) || chosen.has(link);
    if (this.density && isHighlighted) this.above.push(link);
    else this.line(link, this.density);
  }

  /** Draws the density map and the highlighted links. Call it after the last link. */
  end(): void {
    const { focus, dim } = this.context;
    this.density?.put(this.raster, dim * (focus >= 0 ? DIMMED : 1));
    for (const link of this.above) this.line(link, null);
  }

  private line(link: Link, density: Density | null): void {
    const stroke = this.strokes.of(link);
    if (!stroke) return;
    const { start, end, alpha, wide } = stroke;
    const { ratio } = this;
    const color = this.pack(stroke.color);
    if (density) {
      const fresh = opacity(this.context.now - link.last);
      const [x0, y0, x1, y1] = [start[0] * ratio, start[1] * ratio, end[0] * ratio, end[1] * ratio];
      density.add(x0, y0, x1, y1, fresh * wide, color);
      return;
    }
    // Offset each direction to its right, so that both are visible.
    const length = Math.hypot(end[0] - start[0], end[1] - start[1]);
    const dx = (-(end[1] - start[1]) / length) * (wide / 2);
    const dy = ((end[0] - start[0]) / length) * (wide / 2);
    const [x0, y0] = [(start[0] + dx) * ratio, (start[1] + dy) * ratio];
    this.raster.taper(x0, y0, end[0] * ratio, end[1] * ratio, wide * ratio, color, alpha);
  }

  private pack(color: string): Rgb {
    let rgb = this.packed.get(color);
    if (rgb === undefined) {
      rgb = pack(color);
      this.packed.set(color, rgb);
    }
    return rgb;
  }
}

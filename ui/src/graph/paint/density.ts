// Draws very many links as a density map. Each pixel's opacity depends on the sum of the links that cross it, not on
// drawing order, so links do not hide each other (after Cottam, Lumsdaine and Wang, "Abstract rendering: out-of-core
// rendering for information visualization", 2014).

import type { Raster, Rgb } from "./raster";

/** Opacity of the densest pixel. */
const STRENGTH_MAX = 0.72;
/** Size of the lookup table that maps density to opacity on a logarithmic scale. */
const STEPS = 256;
/** Maximum number of colour layers. Further message kinds share the last layer. */
const LAYERS_MAX = 4;

/** Accumulates link weights per pixel and colour. */
export class Density {
  private readonly layers: { color: Rgb; sums: Float32Array }[] = [];

  constructor(
    private readonly width: number,
    private readonly height: number,
  ) {}

  /** Adds a link, with a weight that decreases toward the receiver. Takes device pixels. */
  add(x0: number, y0: number, x1: number, y1: number, weight: number, color: Rgb): void {
    const { sums } = this.layer(color);
    const steps = Math.max(1, Math.round(Math.max(Math.abs(x1 - x0), Math.abs(y1 - y0))));
    const [from, to] = this.clip(x0, y0, x1, y1);
    const [dx, dy] = [(x1 - x0) / steps, (y1 - y0) / steps];
    const first = Math.ceil(from * steps);
    const last = Math.floor(to * steps);
    for (let i = first; i <= last; i++) {
      const x = (x0 + i * dx + 0.5) | 0;
      const y = (y0 + i * dy + 0.5) | 0;
      if (x >= this.width || y >= this.height || x < 0 || y < 0) continue;
      const at = y * this.width + x;
      sums[at] = (sums[at] ?? 0) + weight * (1 - (0.8 * i) / steps);
    }
  }

  private layer(color: Rgb) {
    const known = this.layers.find((layer) => layer.color === color);
    if (known) return known;
    const last = this.layers.at(-1);
    if (last && this.layers.length >= LAYERS_MAX) return last;
    const fresh = { color, sums: new Float32Array(this.width * this.height) };
    this.layers.push(fresh);
    return fresh;
  }

  /** Clips a line to the canvas. Returns the ends of the visible part as fractions of the line's length. */
  private clip(x0: number, y0: number, x1: number, y1: number): [number, number] {
    let [from, to] = [0, 1];
    const cut = (start: number, delta: number, limit: number) => {
      if (delta === 0) return;
      const [a, b] = [(0 - start) / delta, (limit - start) / delta];
      from = Math.max(from, Math.min(a, b));
      to = Math.min(to, Math.max(a, b));
    };
    cut(x0, x1 - x0, this.width);
    cut(y0, y1 - y0, this.height);
    return [Math.max(0, from), Math.min(1, to)];
  }

  /** Composites the layers onto a raster, with their opacity scaled by `strength`. */
  put(raster: Raster, strength: number): void {
    let densest = 0;
    for (const { sums } of this.layers)
      for (let i = 0; i < sums.length; i++) if ((sums[i] ?? 0) > densest) densest = sums[i] ?? 0;
    if (densest === 0) return;
    // Use a lookup table: a logarithm per pixel would take longer than drawing the links.
    const most = Math.log1p(densest);
    const shades = Uint16Array.from({ length: STEPS + 1 }, (_, i) =>
      Math.round((256 * STRENGTH_MAX * strength * Math.log1p((densest * i) / STEPS)) / most),
    );
    const scale = STEPS / densest;
    for (const { color, sums } of this.layers)
      raster.shade(color, (i) => shades[Math.ceil((sums[i] ?? 0) * scale)] ?? 0);
  }
}

// Draws each group of a very large run as a cell. Both its fill level and its colour show the peers' progress.

import { type Camera, type Size, toScreen } from "../camera";
import { type Palette, progressColor } from "../colors";
import { CELL_SHARE } from "../radius";
import { pack, type Raster } from "./raster";
import type { Scene } from "./scene";

/** Minimum cell size at which a border is drawn. */
const RIM_PX = 8;

/** Returns the side length of a cell in pixels. */
export function cellSide(gap: number, camera: Camera): number {
  return Math.max(2, gap * camera.scale * CELL_SHARE);
}

/** Draws all cells. A cell whose peers are shown individually gets only a faint fill. */
export function drawCells(
  raster: Raster,
  scene: Scene,
  side: number,
  expanded: ReadonlySet<number>,
  { camera, size, palette, ratio }: { camera: Camera; size: Size; palette: Palette; ratio: number },
): void {
  const [rim, empty] = [pack(palette.line), pack(palette.surface)];
  for (let i = 0; i < scene.model.groups.count; i++) {
    const [x, y] = toScreen(camera, size, scene.coords[2 * i] ?? 0, scene.coords[2 * i + 1] ?? 0);
    const [left, top] = [(x - side / 2) * ratio, (y - side / 2) * ratio];
    const long = side * ratio;
    if (left > size.width * ratio || top > size.height * ratio) continue;
    if (left + long < 0 || top + long < 0) continue;
    raster.rect(left, top, long, long, rim, 1);
    const inset = side >= RIM_PX ? ratio : 0;
    const inner = long - 2 * inset;
    raster.rect(left + inset, top + inset, inner, inner, empty, 1);
    const { progress } = scene.appearance(i);
    if (progress <= 0) continue;
    const level = inner * progress;
    const color = pack(progressColor(progress, palette));
    const alpha = expanded.has(i) ? 0.12 : 0.85;
    raster.rect(left + inset, top + inset + inner - level, inner, level, color, alpha);
  }
}

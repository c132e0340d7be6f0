// Tests of the link density map, the link budget and the expansion of cells.

import { describe, expect, it } from "vitest";
import { expandedCells } from "../../src/graph/expanded-cells";
import { Density } from "../../src/graph/paint/density";
import { LinkBudget } from "../../src/graph/paint/link-budget";
import { pack, type Raster, type Rgb } from "../../src/graph/paint/raster";
import type { Viewport } from "../../src/graph/viewport";

const BLUE = pack("#0000ff");
const RED = pack("#ff0000");
const SIDE = 20;

/** Returns the alpha that the density map gives each pixel, by colour. */
function covers(density: Density, strength = 1): Map<Rgb, number[]> {
  const out = new Map<Rgb, number[]>();
  const raster = {
    shade: (color: Rgb, cover: (at: number) => number) =>
      out.set(
        color,
        Array.from({ length: SIDE * SIDE }, (_, at) => cover(at)),
      ),
  };
  density.put(raster as unknown as Raster, strength);
  return out;
}

const at = (x: number, y: number) => y * SIDE + x;

describe("the link density map", () => {
  it("is darkest at crossings regardless of drawing order", () => {
    const lines: [number, number, number, number][] = [
      [0, 5, 19, 5],
      [0, 10, 19, 10],
      [5, 0, 5, 19],
    ];
    const [one, other] = [new Density(SIDE, SIDE), new Density(SIDE, SIDE)];
    for (const line of lines) one.add(...line, 1, BLUE);
    for (const line of lines.reverse()) other.add(...line, 1, BLUE);
    const cover = covers(one).get(BLUE) ?? [];
    expect(cover).toEqual(covers(other).get(BLUE));
    expect(Math.max(...cover)).toBe(cover[at(5, 5)]);
    expect(cover[at(5, 5)]).toBeGreaterThan(cover[at(6, 5)] ?? 0);
    expect(cover[at(1, 1)]).toBe(0);
  });

  it("fades from sender to receiver", () => {
    const density = new Density(SIDE, SIDE);
    density.add(0, 3, 19, 3, 1, BLUE);
    const cover = covers(density).get(BLUE) ?? [];
    expect(cover[at(1, 3)]).toBeGreaterThan((cover[at(18, 3)] ?? 0) * 2);
    expect(cover[at(18, 3)]).toBeGreaterThan(0);
  });

  it("clips links to the canvas", () => {
    const density = new Density(SIDE, SIDE);
    density.add(-1e6, 4, 1e6, 4, 1, BLUE);
    const cover = covers(density).get(BLUE) ?? [];
    expect(cover[at(0, 4)]).toBeGreaterThan(0);
    expect(cover[at(19, 4)]).toBeGreaterThan(0);
    const outside = new Density(SIDE, SIDE);
    outside.add(-50, -50, -10, -90, 1, BLUE);
    expect(covers(outside).size).toBe(0);
  });

  it("renders each colour as a separate, dimmable layer", () => {
    const density = new Density(SIDE, SIDE);
    density.add(0, 2, 19, 2, 1, BLUE);
    density.add(0, 8, 19, 8, 1, RED);
    const [full, half] = [covers(density), covers(density, 0.5)];
    expect(full.get(RED)?.[at(3, 2)]).toBe(0);
    expect(full.get(BLUE)?.[at(3, 2)]).toBeGreaterThan(0);
    expect(half.get(BLUE)?.[at(3, 2)]).toBeLessThan(full.get(BLUE)?.[at(3, 2)] ?? 0);
  });
});

it("adapts the link budget to the frame time", () => {
  const budget = new LinkBudget(12);
  const start = budget.links(false);
  for (let i = 0; i < 20; i++) budget.record(100);
  expect(budget.links(false)).toBe(400);
  for (let i = 0; i < 100; i++) budget.record(1);
  expect(budget.links(false)).toBeGreaterThan(start);
  expect(budget.links(true)).toBeLessThan(1000);
});

describe("cells", () => {
  /** Mocks a viewport of 1,000 cells, `cell` pixels wide, in rows of 40 from the top left. */
  function viewportOf(cell: number): Viewport {
    const viewport = {
      ...{ cell, size: { width: 800, height: 600 }, model: { groups: { count: 1000 } } },
      at: (i: number) => [((i % 40) + 0.5) * cell, (Math.floor(i / 40) + 0.5) * cell],
    };
    return viewport as unknown as Viewport;
  }

  it("stay collapsed when zoomed out", () => {
    expect(expandedCells(viewportOf(15))).toEqual([]);
    expect(expandedCells(viewportOf(100))).toEqual([]);
  });

  it("expand only if they are among the sixteen nearest the centre", () => {
    expect(expandedCells(viewportOf(400))).toEqual([0, 1, 40, 41]);
    const near = expandedCells(viewportOf(120));
    expect(near).toHaveLength(16);
    // The viewport's centre is in row 3, column 4.
    expect(near).toContain(83);
    expect(near).not.toContain(0);
  });
});

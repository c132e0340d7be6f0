// SVG overlay for immediate pointer feedback: the hover and selection rings, and the lasso.

import type { Viewport } from "./viewport";
import type { Unit } from "./worker-messages";

/** Gap between a disc and its hover or selection ring. */
const GAP_PX = 4;
/** Corner radius of the hover or selection outline around a group's cell. */
const CORNER_PX = 3;

export class Overlay {
  hover: Unit | null = null;
  selected: Unit | null = null;
  goal: Unit | null = null;
  private readonly rings: Record<"hover" | "selected" | "goal", SVGRectElement>;
  private readonly lasso: SVGPolygonElement;

  constructor(
    private readonly viewport: Viewport,
    svg: SVGSVGElement,
  ) {
    const make = <K extends "rect" | "polygon">(name: K, of: string) => {
      const shape = document.createElementNS("http://www.w3.org/2000/svg", name);
      shape.setAttribute("class", of);
      return svg.appendChild(shape);
    };
    this.lasso = make("polygon", "lasso");
    this.rings = {
      goal: make("rect", "ring goal"),
      selected: make("rect", "ring selected"),
      hover: make("rect", "ring hover"),
    };
  }

  /** Moves the rings to the current positions of their discs. */
  update(): void {
    for (const name of ["hover", "selected", "goal"] as const) this.ring(name);
  }

  private ring(name: "hover" | "selected" | "goal"): void {
    const unit = this[name];
    const ring = this.rings[name];
    const index = unit === null ? -1 : unit > 0 ? this.viewport.indexOf(unit) : this.group(unit);
    ring.style.display = index < 0 ? "none" : "";
    if (index < 0) return;
    const [x, y] = this.viewport.at(index);
    const reach = this.viewport.radius(index) + GAP_PX;
    // Outline a peer's disc with a circle, or a group's cell with a rounded square.
    const isCell = this.viewport.cell > 0 && (this.viewport.placed.units[index] ?? 0) < 0;
    const values = {
      ...{ x: x - reach, y: y - reach, width: 2 * reach, height: 2 * reach },
      rx: isCell ? CORNER_PX : reach,
    };
    for (const [key, value] of Object.entries(values)) ring.setAttribute(key, value.toFixed(1));
  }

  private group(unit: Unit): number {
    return this.viewport.placed.units.indexOf(unit);
  }

  /** Draws the lasso in progress, or clears it. */
  draw(line: readonly [number, number][] | null): void {
    this.lasso.setAttribute("points", (line ?? []).map((point) => point.join(",")).join(" "));
  }

  dispose(): void {
    for (const ring of Object.values(this.rings)) ring.remove();
    this.lasso.remove();
  }
}

// Draws numbered hops over the graph, animated in sequence.

import { pointAt } from "../model/circle";
import { toScreen } from "./camera";
import type { Hop } from "./hops";
import { controlPoint } from "./paint/strokes";
import type { Viewport } from "./viewport";

const SVG = "http://www.w3.org/2000/svg";

export class HopOverlay {
  private readonly group = document.createElementNS(SVG, "g");
  private hops: readonly Hop[] = [];
  private key: number | null = null;

  constructor(
    private readonly viewport: Viewport,
    svg: SVGSVGElement,
  ) {
    this.group.setAttribute("class", "hops");
    this.group.dataset["testid"] = "graph-hops";
    svg.append(this.group);
  }

  /** Shows the hops and, unless `key` is null, marks the key's position on the ring. */
  show(hops: readonly Hop[], key: number | null): void {
    this.hops = hops;
    this.key = key;
    this.group.dataset["hops"] = String(hops.length);
    this.group.replaceChildren(
      ...hops.flatMap((hop, i) => {
        const line = document.createElementNS(SVG, "path");
        line.setAttribute("pathLength", "1");
        line.setAttribute("class", hop.hopNumber === null ? "hop answer" : "hop");
        const name = document.createElementNS(SVG, "text");
        name.textContent = hop.hopNumber === null ? "" : String(hop.hopNumber);
        for (const shape of [line, name]) shape.style.setProperty("--hop", String(i));
        return [line, name];
      }),
    );
    if (key !== null) {
      const [mark, name] = [
        document.createElementNS(SVG, "path"),
        document.createElementNS(SVG, "text"),
      ];
      mark.setAttribute("class", "key");
      Object.assign(mark.dataset, { testid: "graph-key", key: String(key) });
      name.textContent = "key";
      this.group.append(mark, name);
    }
    this.update();
  }

  /** Redraws the hop arrows at the current positions of the discs that they connect. */
  update(): void {
    const shapes = this.group.children;
    for (const [i, hop] of this.hops.entries()) {
      const [line, name] = [shapes[2 * i], shapes[2 * i + 1]];
      const [from, to] = [this.viewport.indexOf(hop.from), this.viewport.indexOf(hop.to)];
      const isShown = from >= 0 && to >= 0 && from !== to;
      line?.setAttribute("d", isShown ? this.curve(from, to) : "");
      const [x, y] = isShown ? this.middle(from, to) : [-99, -99];
      name?.setAttribute("x", x.toFixed(1));
      name?.setAttribute("y", y.toFixed(1));
    }
    if (this.key === null) return;
    const { camera, size } = this.viewport;
    const [mark, name] = [...shapes].slice(-2);
    const at = (inward_px: number) =>
      toScreen(camera, size, ...pointAt(this.key ?? 0, 1 - inward_px / camera.scale));
    mark?.setAttribute("d", `M${at(0).join()}L${at(20).join()}m0,-7l7,7l-7,7l-7,-7z`);
    name?.setAttribute("x", at(44)[0].toFixed(1));
    name?.setAttribute("y", at(44)[1].toFixed(1));
  }

  /** Returns an SVG path between two discs. It curves so that opposite hops do not overlap. */
  private curve(from: number, to: number): string {
    const { viewport } = this;
    const [a, b] = [viewport.at(from), viewport.at(to)];
    const [mx, my] = controlPoint(a, b);
    const start = towards(a, [mx, my], viewport.radius(from));
    const end = towards(b, [mx, my], viewport.radius(to) + 2);
    return `M${start.join()}Q${mx},${my} ${end.join()}`;
  }

  private middle(from: number, to: number): [number, number] {
    const [a, b] = [this.viewport.at(from), this.viewport.at(to)];
    const [mx, my] = controlPoint(a, b);
    return [(a[0] + b[0] + 2 * mx) / 4, (a[1] + b[1] + 2 * my) / 4];
  }

  dispose(): void {
    this.group.remove();
  }
}

/** Returns the point at distance `far` from `a` toward `b`, at most 90 % of the way. */
function towards(a: [number, number], b: [number, number], far: number): [number, number] {
  const length = Math.max(1, Math.hypot(b[0] - a[0], b[1] - a[1]));
  const share = Math.min(0.9, far / length);
  return [a[0] + (b[0] - a[0]) * share, a[1] + (b[1] - a[1]) * share];
}

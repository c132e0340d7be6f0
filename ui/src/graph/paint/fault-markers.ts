// Draws fault markers on links: a break for a cut link, and a diamond for a degraded one.

import type { Conditions } from "../../api/faults";
import { linkStateOf, type NetworkState } from "../../model/network-state";
import type { Palette } from "../colors";
import type { NetworkReport } from "../worker-messages";
import type { Link } from "./links";
import { type Context2D, controlPoint } from "./strokes";

/** Maximum number of markers. More would hide the links. The summary still counts every fault. */
const MARKERS_MAX = 600;
/** Minimum visible length of a link, in pixels, for a marker to fit. */
const ROOM_PX = 16;
/** Sideways offset of a marker on a straight link, whose two directions share one line. */
const ASIDE_PX = 4;

export interface FaultMarker {
  /** Indices of the discs at both ends. */
  from: number;
  to: number;
  isCut: boolean;
}

export interface LinkFaults {
  marks: FaultMarker[];
  report: Omit<NetworkReport, "everywhere">;
}

/**
 * Finds the faulty links between `count` discs. A link between groups counts as cut only if all the
 * peer-to-peer links merged into it are cut.
 */
export function linkFaultsOf(
  links: readonly Link[],
  count: number,
  networkState: NetworkState,
): LinkFaults {
  const isBroken =
    networkState.cuts.length > 0 || networkState.links.some((link) => link.conditions);
  const out: LinkFaults = { marks: [], report: { isBroken, cut: 0, worse: 0, conditions: null } };
  for (const link of links)
    link.isBlocked =
      (isBroken || networkState.sides !== null) &&
      link.edges.every(({ from, to }) => {
        const { cut, apart } = linkStateOf(networkState, from, to);
        return cut || apart;
      });
  if (!isBroken) return out;
  const seen = new Set<number>();
  const distinct = new Set<string>();
  for (const { from, to, edges } of links) {
    const key = from * count + to;
    if (seen.has(key)) continue;
    seen.add(key);
    const all = edges.map((edge) => linkStateOf(networkState, edge.from, edge.to));
    const isCut = all.every((on) => on.cut);
    const own = all.find((on) => on.own)?.own ?? null;
    if (!isCut && !own) continue;
    if (isCut) out.report.cut += 1;
    else out.report.worse += 1;
    if (own && !isCut) note(out, distinct, own);
    if (out.marks.length < MARKERS_MAX) out.marks.push({ from, to, isCut });
  }
  return out;
}

function note({ report }: LinkFaults, distinct: Set<string>, own: Conditions): void {
  distinct.add(JSON.stringify(own));
  report.conditions = distinct.size === 1 ? own : null;
}

interface MarkerContext {
  at: (index: number) => [number, number];
  radius: (index: number) => number;
  isCurved: boolean;
  palette: Palette;
}

export function drawFaultMarkers(
  g: Context2D,
  links: readonly FaultMarker[],
  context: MarkerContext,
): void {
  const { palette } = context;
  for (const { from, to, isCut } of links) {
    const [a, b] = [context.at(from), context.at(to)];
    const length = Math.hypot(b[0] - a[0], b[1] - a[1]);
    if (length - context.radius(from) - context.radius(to) < ROOM_PX) continue;
    const along: [number, number] = [(b[0] - a[0]) / length, (b[1] - a[1]) / length];
    const middle = context.isCurved ? onCurve(a, b) : beside(a, b, along);
    if (isCut) cut(g, middle, along, palette);
    else diamond(g, middle, palette);
  }
}

function onCurve(a: [number, number], b: [number, number]): [number, number] {
  const m = controlPoint(a, b);
  return [(a[0] + 2 * m[0] + b[0]) / 4, (a[1] + 2 * m[1] + b[1]) / 4];
}

function beside(
  a: [number, number],
  b: [number, number],
  [ux, uy]: [number, number],
): [number, number] {
  return [(a[0] + b[0]) / 2 - uy * ASIDE_PX, (a[1] + b[1]) / 2 + ux * ASIDE_PX];
}

/** Draws a gap in the line with a bar on each side. */
function cut(
  g: Context2D,
  [x, y]: [number, number],
  [ux, uy]: [number, number],
  palette: Palette,
): void {
  const bar = (at: number, half: number) => {
    g.beginPath();
    // Slant the bar, like the break symbol on a map.
    g.moveTo(x + ux * (at - 1) - uy * half, y + uy * (at - 1) + ux * half);
    g.lineTo(x + ux * (at + 1) + uy * half, y + uy * (at + 1) - ux * half);
    g.stroke();
  };
  g.strokeStyle = palette.paper;
  g.lineWidth = 4;
  bar(0, 5);
  g.strokeStyle = palette.low;
  g.lineWidth = 1.5;
  bar(-2, 4.5);
  bar(2, 4.5);
}

function diamond(g: Context2D, [x, y]: [number, number], palette: Palette): void {
  const half = 4;
  g.beginPath();
  g.moveTo(x, y - half);
  g.lineTo(x + half, y);
  g.lineTo(x, y + half);
  g.lineTo(x - half, y);
  g.closePath();
  g.fillStyle = palette.paper;
  g.fill();
  g.strokeStyle = palette.middle;
  g.lineWidth = 1.75;
  g.stroke();
}

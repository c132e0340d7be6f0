// Lays out an overlay so that the distance between nodes reflects the cost of the shortest path.

import { separate } from "../../graph/layout/clusters";
import { scale } from "../../graph/layout/mds";
import { circle } from "../../graph/layout/ring";

/** Above this node count, the ring layout is used: all-pairs shortest paths would be too slow. */
const NODES_MAX = 160;
/** Distance to an unreachable node, as a multiple of the longest shortest path. */
const UNREACHED = 1.5;
/** Desired ratio of the layout's height to its width. A flatter layout is stretched vertically. */
const SLIM = 0.7;
/** Maximum factor of that vertical stretch. */
const STRETCH_MAX = 6;
/** Extent of the layout, as a fraction of the available half-width. */
const REACH = 0.9;
/** Minimum distance between nodes. */
const APART = 0.25;
/** With many nodes, the minimum distance shrinks to this divided by `sqrt(count)`. */
const APART_MANY = 1.2;

/** Returns node positions (x, y, ...) in the unit square. Each link is `[from, to, cost]`. */
export function overlayLayout(
  count: number,
  links: readonly [number, number, number][],
): Float32Array {
  const isByCost = count > 2 && count <= NODES_MAX && links.length > 0;
  const points = isByCost ? byCost(count, links) : circle(count);
  const far = points.reduce((most, at) => Math.max(most, Math.abs(at)), 1e-9);
  return points.map((at) => 0.5 + (0.5 * REACH * at) / far);
}

function byCost(count: number, links: readonly [number, number, number][]): Float32Array {
  const points = scale(pathCosts(count, links), count);
  const reach = (axis: number) =>
    points.reduce((most, at, i) => (i % 2 === axis ? Math.max(most, Math.abs(at)) : most), 1e-9);
  // Stretch a nearly collinear layout vertically to separate its nodes.
  const stretch = Math.max(1, Math.min(STRETCH_MAX, (SLIM * reach(0)) / reach(1)));
  for (let i = 1; i < points.length; i += 2) points[i] = (points[i] ?? 0) * stretch;
  return separate(points, Math.min(APART, APART_MANY / Math.sqrt(count)));
}

/** Returns the row-major matrix of shortest path costs (Floyd-Warshall), treating links as undirected. */
export function pathCosts(count: number, links: readonly [number, number, number][]): Float64Array {
  const out = new Float64Array(count * count).fill(Infinity);
  const at = (from: number, to: number) => out[from * count + to] ?? Infinity;
  for (let node = 0; node < count; node++) out[node * count + node] = 0;
  for (const [from, to, cost] of links)
    for (const index of [from * count + to, to * count + from])
      out[index] = Math.min(out[index] ?? Infinity, cost);
  for (let over = 0; over < count; over++)
    for (let from = 0; from < count; from++) {
      const first = at(from, over);
      if (first === Infinity) continue;
      for (let to = 0; to < count; to++)
        if (first + at(over, to) < at(from, to)) out[from * count + to] = first + at(over, to);
    }
  const farthest = out.reduce((most, cost) => (cost === Infinity ? most : Math.max(most, cost)), 0);
  return out.map((cost) => (cost === Infinity ? UNREACHED * Math.max(farthest, 1) : cost));
}

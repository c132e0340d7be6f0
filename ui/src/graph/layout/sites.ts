// Layout by network site: the distance between sites reflects their latency, and peers surround their site.

import { type Sites, siteOf } from "../../model/sites";
import { placeAround, separate } from "./clusters";
import { scale } from "./mds";

/** The golden angle. Rotating each point by it keeps the points from lining up. */
export const GOLDEN = Math.PI * (3 - Math.sqrt(5));

/** Spreads `count` points evenly and deterministically over a disc centred at (x, y). */
export function sunflower(count: number, x: number, y: number, radius: number): Float32Array {
  const out = new Float32Array(2 * count);
  for (let i = 0; i < count; i++) {
    const far = count === 1 ? 0 : radius * Math.sqrt((i + 0.5) / count);
    out[2 * i] = x + far * Math.cos(i * GOLDEN);
    out[2 * i + 1] = y + far * Math.sin(i * GOLDEN);
  }
  return out;
}

/** Positions the sites by latency, without overlap. */
export function sitePoints(sites: Sites): Float32Array {
  const count = sites.names.length;
  return separate(scale(sites.latency, count), Math.min(0.35, 1.2 / Math.sqrt(count)));
}

export function geographic(sites: Sites, peers: ArrayLike<number>): Float32Array {
  const at: number[][] = sites.names.map(() => []);
  for (let i = 0; i < peers.length; i++) at[siteOf(sites, peers[i] ?? 1)]?.push(i);
  const out = new Float32Array(2 * peers.length);
  placeAround(sitePoints(sites), at, out);
  return out;
}

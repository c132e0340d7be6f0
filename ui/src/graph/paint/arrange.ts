// Computes disc positions from the chosen layout, the force simulation and manual drags.

import { turnOf } from "../../model/circle";
import { sitesOf } from "../../model/sites";
import { beeswarm, spaceFor } from "../layout/beeswarm";
import { placeAround, separate } from "../layout/clusters";
import { Force } from "../layout/force";
import { circle, grid, spacing } from "../layout/ring";
import { geographic } from "../layout/sites";
import { type Branch, radial } from "../layout/tree";
import { groupOfUnit, type Layout, type Unit } from "../worker-messages";
import { linksOf } from "./force-links";
import type { Scene } from "./scene";

/** The force layout is updated when the number of links has grown by this factor. */
const RESTART_GROWTH = 1.1;
/** Factor by which the discs on a key ring are enlarged, so that they nearly touch. */
const DENSE = 1.45;
/** Minimum distance between groups when there are few, as a fraction of the layout's radius. */
const GROUPS_APART = 0.5;

export class Arrangement {
  private force: Force | null = null;
  private linksSent = 0;
  private dragged = new Map<Unit, [number, number]>();
  private layout: Layout | null = null;
  private scene: Scene | null = null;
  branches: Branch[] = [];

  /** Calls `moved` whenever the force layout moves the discs. */
  constructor(private readonly moved: () => void) {}

  /** Positions every disc of a scene. Returns whether the layout differs from the previous one. */
  place(scene: Scene, layout: Layout): boolean {
    const before = this.scene;
    const other = layout !== this.layout || before === null;
    if (other) this.dragged.clear();
    this.layout = layout;
    this.scene = scene;
    this.force?.end();
    this.force = null;
    scene.coords = this.start(scene, layout);
    scene.gap = scene.isCircle(layout) ? spaceFor(scene.count) * DENSE : null;
    if (layout === "force") this.startForce(scene, other ? null : before);
    for (const [unit, [x, y]] of this.dragged) {
      const index = scene.indexOfUnit(unit);
      if (index >= 0) scene.coords.set([x, y], 2 * index);
    }
    placeMembers(scene);
    return other;
  }

  /** Sets the dissemination tree. Returns whether the discs moved as a result. */
  setTree(branches: Branch[]): boolean {
    this.branches = branches;
    if (this.layout !== "tree" || !this.scene) return false;
    this.place(this.scene, "tree");
    return true;
  }

  private start(scene: Scene, layout: Layout): Float32Array {
    if (scene.model.aggregated) return this.ofGroups(scene, layout);
    if (!scene.grouping) return this.ofPeers(scene, layout, scene.units);
    return layout === "ring" || layout === "grid" || layout === "force"
      ? groupedLayout(scene, layout)
      : this.centred(scene, layout);
  }

  private ofGroups(scene: Scene, layout: Layout): Float32Array {
    const out = new Float32Array(2 * scene.count);
    const { count } = scene.model.groups;
    out.set(layout === "ring" ? circle(count) : grid(count));
    return out;
  }

  private ofPeers(scene: Scene, layout: Layout, peers: ArrayLike<number>): Float32Array {
    const { model } = scene;
    if (layout === "grid") return grid(peers.length);
    if (layout === "tree") return radial(this.branches, peers);
    if (layout === "own")
      return scene.isCircle(layout)
        ? beeswarm(Array.from(peers, (peer) => turnAt(model.positions, peer)))
        : protocolLayout(model.positions, peers);
    const sites = layout === "places" ? sitesOf(model.run.plan) : null;
    return sites ? geographic(sites, peers) : circle(peers.length);
  }

  /** Places each collapsed group at the centroid of its peers. */
  private centred(scene: Scene, layout: Layout): Float32Array {
    const { model, grouping, units } = scene;
    const peers = Int32Array.from({ length: model.peers.size }, (_, i) => i + 1);
    const all = this.ofPeers(scene, layout, peers);
    const out = new Float32Array(2 * units.length);
    const weights = new Float32Array(units.length);
    for (const peer of peers) {
      const index = scene.indexOf(peer);
      if (index < 0 || (grouping === null && units[index] !== peer)) continue;
      out[2 * index] = (out[2 * index] ?? 0) + (all[2 * peer - 2] ?? 0);
      out[2 * index + 1] = (out[2 * index + 1] ?? 0) + (all[2 * peer - 1] ?? 0);
      weights[index] = (weights[index] ?? 0) + 1;
    }
    for (let i = 0; i < out.length; i++) out[i] = (out[i] ?? 0) / Math.max(1, weights[i >> 1] ?? 1);
    const groups = units.findIndex((unit) => unit > 0);
    const closed = groups < 0 ? units.length : groups;
    if (closed > 1)
      separate(out.subarray(0, 2 * closed), Math.min(GROUPS_APART, 1.6 / Math.sqrt(closed)));
    return out;
  }

  /** Starts the force layout, from the discs' previous positions where known. */
  private startForce(scene: Scene, before: Scene | null): void {
    if (scene.count < 2) return;
    if (before) {
      const known = new Map<Unit, number>();
      before.units.forEach((unit, i) => {
        known.set(unit, i);
      });
      scene.units.forEach((unit, i) => {
        const was = known.get(unit);
        if (was === undefined) return;
        scene.coords.set(before.coords.subarray(2 * was, 2 * was + 2), 2 * i);
      });
    }
    const outer = scene.model.aggregated ? scene.model.groups.count : scene.count;
    const force = new Force(scene.coords.slice(0, 2 * outer), (points) => {
      if (this.force !== force || points.length > scene.coords.length) return;
      scene.coords.set(points);
      placeMembers(scene);
      this.moved();
    });
    this.force = force;
    this.linksSent = 0;
    this.updateForceLinks();
  }

  /** Sends the current links to the force layout if their number has grown enough. */
  updateForceLinks(): void {
    const { scene } = this;
    const count = scene?.model.edges.list.length ?? 0;
    if (
      !this.force ||
      !scene ||
      count === this.linksSent ||
      count < this.linksSent * RESTART_GROWTH
    )
      return;
    this.linksSent = count;
    this.force.link(linksOf(scene));
  }

  /** Moves a dragged disc. `held` is false on release. */
  drag(unit: Unit, x: number, y: number, held: boolean): void {
    const index = this.scene?.indexOfUnit(unit) ?? -1;
    if (index < 0) return;
    this.dragged.set(unit, [x, y]);
    this.scene?.coords.set([x, y], 2 * index);
    this.force?.pin(index, x, y, held);
  }

  dispose(): void {
    this.force?.end();
  }
}

/** Returns a peer's angle as a fraction of a turn, or 0 (the top) if it reported no position. */
function turnAt(positions: ReadonlyMap<number, [number, number]>, peer: number): number {
  const at = positions.get(peer);
  return at ? turnOf(at) : 0;
}

/** Uses the positions reported by the protocol. Peers without one are placed below the rest. */
function protocolLayout(
  positions: ReadonlyMap<number, [number, number]>,
  peers: ArrayLike<number>,
): Float32Array {
  const out = new Float32Array(2 * peers.length);
  let absent = 0;
  for (let i = 0; i < peers.length; i++) {
    const at = positions.get(peers[i] ?? 0);
    const [x, y] = at ?? [(absent++ % 40) / 39, 1.15 + 0.05 * Math.floor(absent / 40)];
    out.set([2 * x - 1, 2 * y - 1], 2 * i);
  }
  return out;
}

/** Places groups on a circle or grid, with the peers of an expanded group around its position. */
function groupedLayout(scene: Scene, layout: Layout): Float32Array {
  const { units, grouping } = scene;
  const lists = new Map<string, number[]>();
  units.forEach((unit, i) => {
    const group = unit < 0 ? groupOfUnit(unit) : (grouping?.of[unit] ?? -1);
    const key = group < 0 || (grouping?.counts[group] ?? 0) < 2 ? `peer ${unit}` : `group ${group}`;
    const list = lists.get(key);
    if (list) list.push(i);
    else lists.set(key, [i]);
  });
  const middles = layout === "grid" ? grid(lists.size) : circle(lists.size);
  const out = new Float32Array(2 * units.length);
  placeAround(middles, [...lists.values()], out);
  return out;
}

/** Places the peers of zoomed-in groups inside their cells. */
function placeMembers(scene: Scene): void {
  const { model, units, coords } = scene;
  if (!model.aggregated) return;
  const { groups } = model;
  const side = innerGap(scene) ?? 0;
  const columns = columnsOf(groups.each);
  for (let i = groups.count; i < units.length; i++) {
    const peer = units[i] ?? 1;
    const group = groups.of(peer);
    const n = peer - groups.range(group)[0];
    const middle = (columns - 1) / 2;
    coords[2 * i] = (coords[2 * group] ?? 0) + ((n % columns) - middle) * side;
    coords[2 * i + 1] = (coords[2 * group + 1] ?? 0) + (Math.floor(n / columns) - middle) * side;
  }
}

const columnsOf = (peers: number) => Math.max(1, Math.ceil(Math.sqrt(peers)));

/** Returns the spacing of the peers inside a cell, or null if no cell is expanded. */
export function innerGap(scene: Scene): number | null {
  const { model } = scene;
  if (!model.aggregated || scene.count <= model.groups.count) return null;
  return (outerGap(scene) * 0.84) / columnsOf(model.groups.each);
}

/** Returns the typical spacing between discs, reduced if some discs are enlarged. */
export function outerGap(scene: Scene): number {
  const { model, sizes, coords } = scene;
  if (model.aggregated) return spacing(coords.subarray(0, 2 * model.groups.count));
  const gap = scene.gap ?? spacing(coords);
  if (!sizes || sizes.length === 0) return gap;
  return gap / Math.sqrt(sizes.reduce((sum, size) => sum + size * size, 0) / sizes.length);
}

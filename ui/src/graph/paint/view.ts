// Applies a style to a scene: decides which links are drawn, which discs are highlighted, and which labels appear.

import type { Sides } from "../../model/partition";
import { siteOf, sitesOf } from "../../model/sites";
import { type Camera, type Size, toScreen } from "../camera";
import { type Branch, pathTo } from "../layout/tree";
import { captioned, radiusFor } from "../radius";
import type { Style, Unit } from "../worker-messages";
import type { LinkFaults } from "./fault-markers";
import { type Link, type Links, touches } from "./links";
import type { Path } from "./paths";
import type { View, ViewBranch } from "./renderer";
import type { Scene } from "./scene";
import type { StrokeContext } from "./stroke-style";

/** Maximum number of sites for which labels are drawn. More labels would overlap. */
const NAMES_MAX = 60;
/** Disc spacing at which captions appear when the user zooms in. */
const CAPTION_SPACING_PX = 64;
/** Maximum number of neighbors that get a highlight ring. With more, none would stand out. */
const RINGS_MAX = 400;
/** Opacity factor for links in the tree layout, where the tree edges matter most. */
const TREE_DIM = 0.25;
/** Opacity factor for traffic links while neighbor relations are drawn. */
const OVERLAY_DIM = 0.15;
/** Opacity factor for links drawn over group cells, so that the cells stay readable. */
const CELLS_DIM = 0.5;

/** The links to draw, and the subset that is emphasised. */
export interface LinkSelection {
  links: Link[];
  chosen: Set<Link>;
  hover: number;
}

/** Selects up to `max` links to draw, plus any that are highlighted. */
export function selectLinks(
  links: Links,
  scene: Scene,
  style: Style,
  path: Path | null,
  now: number,
  max: number,
): LinkSelection {
  const hover = style.hover === null ? -1 : scene.indexOfUnit(style.hover);
  const selected = style.selected === null ? -1 : scene.indexOf(style.selected);
  const wanted = wantedPairs(scene, style, path);
  const chosen = new Set(
    wanted.size === 0 ? [] : links.list.filter((l) => wanted.has(l.from * scene.count + l.to)),
  );
  const drawn = links.latest(now, max, hover >= 0 ? hover : selected);
  const included = new Set(chosen.size > 0 ? drawn : []);
  const more = [...chosen].filter((link) => !included.has(link));
  return { links: [...drawn, ...more], chosen, hover };
}

/** Returns the disc pairs to emphasise: the selected link and the selected path's links. */
function wantedPairs(scene: Scene, { link }: Style, path: Path | null): Set<number> {
  const out = new Set<number>();
  const add = (from: number, to: number) => {
    const [a, b] = [scene.indexOf(from), scene.indexOf(to)];
    if (a >= 0 && b >= 0) out.add(a * scene.count + b);
  };
  if (link) add(...link);
  const { peers, forward } = path ?? { peers: [], forward: true };
  for (let i = 0; i + 1 < peers.length; i++) {
    add(peers[i] ?? 0, peers[i + 1] ?? 0);
    if (!forward) add(peers[i + 1] ?? 0, peers[i] ?? 0);
  }
  return out;
}

interface Parts {
  scene: Scene;
  camera: Camera;
  size: Size;
  ratio: number;
  /** Spacing between discs, and between the peers inside a cell, in world units. */
  gap: number;
  inner: number | null;
  style: Style;
  sides: Sides | null;
  broken: LinkFaults;
  chosen: LinkSelection;
  path: Path | null;
  branches: readonly Branch[];
  /** The displayed run time, in seconds. */
  now: number;
}

/** Builds the renderer's input for the current frame. */
export function viewOf(parts: Parts): View {
  const { scene, camera, size, ratio, style, sides, chosen, now, gap, inner } = parts;
  const tree = style.layout === "tree" && !scene.model.aggregated;
  const hasRelations = scene.model.relations.links > 0;
  const context: StrokeContext = {
    ...{ scene, camera, size, now, palette: style.palette, by: style.by },
    // If peers report neighbor relations, those are highlighted instead of the traffic links.
    ...{ focus: hasRelations ? -1 : chosen.hover, chosen: chosen.chosen, dim: dimOf(scene, tree) },
    radius: scene.model.aggregated ? 0 : radiusFor(gap * camera.scale),
    selected: style.selected === null || hasRelations ? -1 : scene.indexOf(style.selected),
  };
  return {
    ...{ scene, camera, size, ratio, gap, inner, context, sides, broken: parts.broken.marks },
    ...{ style, highlighted: highlightedPeer(style), isCircle: scene.isCircle(style.layout) },
    lit: lit(parts),
    rings: rings(parts),
    branches: tree ? branchPairs(parts) : [],
    captions:
      !style.plain &&
      (style.bar === null || !scene.isCircle(style.layout)) &&
      (captioned(scene.count, size.width) || gap * camera.scale >= CAPTION_SPACING_PX),
    names: style.layout === "places" ? siteNames(parts) : [],
  };
}

/** Returns the hovered peer, falling back to the selected one. */
function highlightedPeer({ hover, selected }: Style): number | null {
  return hover !== null && hover > 0 ? hover : selected;
}

function dimOf(scene: Scene, tree: boolean): number {
  if (scene.model.aggregated) return CELLS_DIM;
  if (scene.model.relations.links > 0) return OVERLAY_DIM;
  return tree ? TREE_DIM : 1;
}

/** Returns the discs that stay undimmed while a disc is hovered, or null if nothing is dimmed. */
function lit({ scene, style, chosen, path }: Parts): Set<number> | null {
  const onCell = scene.model.aggregated && (scene.units[chosen.hover] ?? 0) < 0;
  if (chosen.hover < 0 || onCell) return null;
  const out = neighborhoodOf(scene, style, chosen, scene.units[chosen.hover] ?? 0);
  for (const peer of path?.peers ?? []) out.add(scene.indexOf(peer));
  return out;
}

function neighbors(links: readonly Link[], index: number): Set<number> {
  const out = new Set([index]);
  for (const link of links)
    if (touches(link, index)) out.add(link.from === index ? link.to : link.from);
  return out;
}

/** Returns the discs of a peer and its neighbors. Uses the observed links if the run reports no relations. */
function neighborhoodOf(
  scene: Scene,
  style: Style,
  { links }: LinkSelection,
  unit: Unit,
): Set<number> {
  const { relations } = scene.model;
  const index = scene.indexOfUnit(unit);
  if (relations.links === 0) return neighbors(links, index);
  const out = new Set([index]);
  relations.each(unit, (name, others) => {
    if (!style.hiddenRelations.includes(name))
      for (const peer of others) out.add(scene.indexOf(peer));
  });
  return out;
}

/** Returns highlight rings for the selected peer's neighbors, lassoed peers and path peers. */
function rings({ scene, style, chosen, path }: Parts): [number, string][] {
  const { accent, quiet } = style.palette;
  const out = new Map<number, string>();
  const selected = style.selected === null ? -1 : scene.indexOf(style.selected);
  const near =
    selected < 0 ? new Set<number>() : neighborhoodOf(scene, style, chosen, style.selected ?? 0);
  if (near.size <= RINGS_MAX) for (const index of near) out.set(index, quiet);
  for (const peer of style.lassoed) out.set(scene.indexOf(peer), accent);
  for (const peer of path?.peers ?? []) out.set(scene.indexOf(peer), accent);
  out.delete(-1);
  out.delete(selected);
  return [...out];
}

/** Returns the tree edges that exist at `now`. The highlighted path to the selected peer comes last. */
function branchPairs({ scene, branches, now, style }: Parts): ViewBranch[] {
  const grown = branches.filter((branch) => branch.t <= now);
  const path = new Set(style.selected === null ? [] : pathTo(grown, style.selected));
  const out: ViewBranch[] = [];
  for (const { peer, parent } of grown) {
    const [from, to] = [scene.indexOf(parent), scene.indexOf(peer)];
    if (from >= 0 && to >= 0 && from !== to) out.push({ from, to, onPath: path.has(peer) });
  }
  return out.sort((a, b) => Number(a.onPath) - Number(b.onPath));
}

/** Returns the site labels, positioned above their peers. */
function siteNames({ scene, camera, size, gap }: Parts): [string, [number, number]][] {
  const sites = sitesOf(scene.model.run.plan);
  if (!sites || scene.model.aggregated || sites.names.length > NAMES_MAX) return [];
  const radius = radiusFor(gap * camera.scale);
  const tops = sites.names.map((): [number, number, number] => [0, Infinity, 0]);
  scene.units.forEach((unit, i) => {
    const top = unit > 0 ? tops[siteOf(sites, unit)] : undefined;
    if (!top) return;
    const [x, y] = toScreen(camera, size, scene.coords[2 * i] ?? 0, scene.coords[2 * i + 1] ?? 0);
    top[0] += x;
    top[1] = Math.min(top[1], y);
    top[2] += 1;
  });
  return tops.flatMap(([x, y, count], site): [string, [number, number]][] =>
    count === 0 ? [] : [[sites.names[site] ?? "", [x / count, y - radius - 8]]],
  );
}

// Radial layout of the dissemination tree: the origin is at the centre, with one ring per hop.

/** A tree edge: `peer` received its first message from `parent` at time `t`. */
export interface Branch {
  peer: number;
  parent: number;
  /** Run time in seconds. */
  t: number;
}

/** Unpacks tree edges that were packed for transfer between threads. */
export function branchesOf(packed: Float64Array): Branch[] {
  const out: Branch[] = [];
  for (let i = 0; i + 2 < packed.length; i += 3)
    out.push({ peer: packed[i] ?? 0, parent: packed[i + 1] ?? 0, t: packed[i + 2] ?? 0 });
  return out;
}

/**
 * Removes cycles, which arise when several origins receive their first messages from each other. In each cycle, the
 * peer that was reached first becomes a root.
 */
export function forest(branches: readonly Branch[]): Branch[] {
  const byPeer = new Map(branches.map((branch) => [branch.peer, branch]));
  const safe = new Set<number>();
  for (const { peer } of branches) {
    const path: number[] = [];
    let at: Branch | undefined = byPeer.get(peer);
    while (at && !safe.has(at.peer) && !path.includes(at.peer)) {
      path.push(at.peer);
      at = byPeer.get(at.parent);
    }
    const start = at ? path.indexOf(at.peer) : -1;
    if (start >= 0) byPeer.delete(earliest(path.slice(start), byPeer));
    for (const seen of path) safe.add(seen);
  }
  return [...byPeer.values()];
}

function earliest(circle: readonly number[], byPeer: ReadonlyMap<number, Branch>): number {
  const time = (peer: number) => byPeer.get(peer)?.t ?? Infinity;
  return circle.reduce((a, b) => (time(b) < time(a) ? b : a));
}

/** Returns the path from the root to a peer. */
export function pathTo(branches: readonly Branch[], peer: number): number[] {
  const parents = new Map(branches.map((branch) => [branch.peer, branch.parent]));
  const out: number[] = [];
  let at: number | undefined = peer;
  while (at !== undefined && !out.includes(at)) {
    out.unshift(at);
    at = parents.get(at);
  }
  return out;
}

/** How far peers on a crowded ring may move inward, as a fraction of the gap between rings. */
const BAND = 0.7;

interface Node {
  children: number[];
  depth: number;
  leaves: number;
}

/** Returns the peers' positions. Peers that the message has not reached go on an outer ring. */
export function radial(branches: readonly Branch[], peers: ArrayLike<number>): Float32Array {
  const { nodes, roots, order } = buildNodes(branches, peers);
  for (const peer of [...order].reverse()) {
    const node = nodes.get(peer);
    if (!node) continue;
    const sum = node.children.reduce((all, child) => all + (nodes.get(child)?.leaves ?? 0), 0);
    node.leaves = Math.max(1, sum);
  }
  const angles = sectorAngles(nodes, roots);
  const deepest = order.reduce((most, peer) => Math.max(most, nodes.get(peer)?.depth ?? 0), 0);
  const middle = roots.length === 1 ? 0 : 1;
  const rings = deepest + middle;
  const stagger = staggered(nodes, angles, rings, middle);
  const out = new Float32Array(2 * peers.length);
  const outside: number[] = [];
  for (let i = 0; i < peers.length; i++) {
    const peer = peers[i] ?? 0;
    const node = nodes.get(peer);
    if (!node) {
      outside.push(i);
      continue;
    }
    const inwards = stagger.get(peer) ?? 0;
    const radius = rings > 0 ? (node.depth + middle - inwards) / rings : 0;
    const angle = (angles.get(peer) ?? 0) - Math.PI / 2;
    out.set([radius * Math.cos(angle), radius * Math.sin(angle)], 2 * i);
  }
  for (const [n, i] of outside.entries()) {
    const angle = (n / outside.length) * 2 * Math.PI - Math.PI / 2;
    out.set([1.25 * Math.cos(angle), 1.25 * Math.sin(angle)], 2 * i);
  }
  return out;
}

/** Staggers crowded rings. Returns each peer's inward offset as a fraction of the ring gap. */
function staggered(
  nodes: Map<number, Node>,
  angles: Map<number, number>,
  rings: number,
  middle: number,
): Map<number, number> {
  const byDepth: number[][] = [];
  for (const [peer, { depth }] of nodes) {
    byDepth[depth] ??= [];
    byDepth[depth].push(peer);
  }
  const gap = Math.sqrt(Math.PI / Math.max(1, nodes.size));
  const out = new Map<number, number>();
  for (const [depth, ring] of byDepth.entries()) {
    const around = (2 * Math.PI * (depth + middle)) / Math.max(1, rings);
    const rows = Math.ceil((ring.length * gap) / Math.max(around, 1e-9));
    if (rows < 2 || around === 0) continue;
    ring.sort((a, b) => (angles.get(a) ?? 0) - (angles.get(b) ?? 0));
    for (const [i, peer] of ring.entries()) out.set(peer, ((i % rows) / rows) * BAND);
  }
  return out;
}

/** Builds the nodes and assigns their depths, breadth first from the roots. */
function buildNodes(branches: readonly Branch[], peers: ArrayLike<number>) {
  const shown = new Set(Array.from(peers));
  const nodes = new Map<number, Node>();
  const node = (peer: number) => {
    const known = nodes.get(peer);
    if (known) return known;
    const fresh: Node = { children: [], depth: -1, leaves: 1 };
    nodes.set(peer, fresh);
    return fresh;
  };
  const reached = new Set<number>();
  for (const { peer, parent } of branches) {
    if (!shown.has(peer) || !shown.has(parent)) continue;
    node(parent).children.push(peer);
    node(peer);
    reached.add(peer);
  }
  const roots = [...nodes.keys()].filter((peer) => !reached.has(peer)).sort((a, b) => a - b);
  const order: number[] = [];
  let ring = roots;
  for (let depth = 0; ring.length > 0; depth++) {
    for (const peer of ring) node(peer).depth = depth;
    order.push(...ring);
    ring = ring.flatMap((peer) => node(peer).children);
  }
  for (const [peer, { depth }] of nodes) if (depth < 0) nodes.delete(peer);
  return { nodes, roots, order };
}

/** Gives each node a sector proportional to its leaf count, and returns the sectors' centre angles. */
function sectorAngles(nodes: Map<number, Node>, roots: readonly number[]): Map<number, number> {
  const all = roots.reduce((sum, root) => sum + (nodes.get(root)?.leaves ?? 0), 0);
  const angles = new Map<number, number>();
  const open: [readonly number[], number][] = [[roots, 0]];
  for (let next = open.pop(); next; next = open.pop()) {
    const [siblings, start] = next;
    let from = start;
    for (const peer of siblings) {
      const node = nodes.get(peer);
      if (!node) continue;
      const wide = (node.leaves / Math.max(1, all)) * 2 * Math.PI;
      angles.set(peer, from + wide / 2);
      open.push([node.children, from]);
      from += wide;
    }
  }
  return angles;
}

// Traffic counters for directed links, one per ordered pair of peers and community.

import type { EdgeRow } from "../api/types";

/** Maximum number of links stored. Further links are counted as hidden. */
export const EDGES_MAX = 150_000;

/** Highest supported peer number in runs whose peers join dynamically. */
const GROWTH_MAX = 0xffff;

/** The counters of one message kind on one link. */
export interface EdgeKind {
  kind: number;
  count: number;
  bytes: number;
  lost: number;
}

/** A directed link. */
export interface Edge {
  from: number;
  to: number;
  community: number;
  count: number;
  bytes: number;
  lost: number;
  /** Run time of the last message, in seconds. */
  last: number;
  kinds: EdgeKind[];
  /** The delivered messages, and the time of the last delivery. */
  delivered: { count: number; bytes: number; last: number };
}

export class Edges {
  readonly list: Edge[] = [];
  /** Number of links that the lab did not send or that the browser did not store. */
  hidden = 0;
  private refused = 0;
  private readonly byPair = new Map<number, Edge>();
  private readonly span: number;

  constructor(peers: number) {
    // Leave room for more peers, because a run of external programs starts with none.
    this.span = Math.max(peers, GROWTH_MAX) + 1;
  }

  private key(from: number, to: number, community: number): number {
    return (community * this.span + from) * this.span + to;
  }

  get(from: number, to: number, community: number): Edge | undefined {
    return this.byPair.get(this.key(from, to, community));
  }

  /** Adds a traffic row, whose time defaults to `t`. Returns undefined if the link is new and the table is full. */
  add(row: EdgeRow, t: number): Edge | undefined {
    const [from, to, kind, community, count, bytes, lost, last_us] = row;
    const last = last_us === undefined ? t : last_us / 1e6;
    const edge = this.edge(from, to, community);
    if (!edge) {
      this.refused += 1;
      return undefined;
    }
    edge.count += count;
    edge.bytes += bytes;
    edge.lost += lost;
    edge.last = Math.max(edge.last, last);
    let cell = edge.kinds.find((k) => k.kind === kind);
    if (!cell) {
      cell = { kind, count: 0, bytes: 0, lost: 0 };
      edge.kinds.push(cell);
    }
    cell.count += count;
    cell.bytes += bytes;
    cell.lost += lost;
    return edge;
  }

  /** Adds delivered messages. */
  deliver([from, to, , community, count, bytes, , last_us = 0]: EdgeRow): void {
    const delivered = this.edge(from, to, community)?.delivered;
    if (!delivered) return;
    delivered.count += count;
    delivered.bytes += bytes;
    delivered.last = Math.max(delivered.last, last_us / 1e6);
  }

  private edge(from: number, to: number, community: number): Edge | undefined {
    const key = this.key(from, to, community);
    let edge = this.byPair.get(key);
    if (!edge && this.list.length < EDGES_MAX) {
      const delivered = { count: 0, bytes: 0, last: Number.NEGATIVE_INFINITY };
      edge = { from, to, community, count: 0, bytes: 0, lost: 0, last: 0, kinds: [], delivered };
      this.byPair.set(key, edge);
      this.list.push(edge);
    }
    return edge;
  }

  /** Sets the number of links that the lab has omitted. */
  setHidden(byLab: number): void {
    this.hidden = byLab + this.refused;
  }
}

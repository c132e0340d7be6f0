// The page's model of a tracker's overlay.

import type { NodeTold, OverlayTold } from "../api/trackers";
import type { Watch } from "../services/following";

/** An outgoing link. */
export interface NodeLink {
  to: string;
  cost_ms: number;
}

export interface OverlayNode extends NodeTold {
  /** The address without the parts that all nodes share. */
  short: string;
  /** Cheapest first. */
  links: NodeLink[];
}

/** An overlay at the latest poll. */
export interface OverlayNow extends Omit<OverlayTold, "nodes" | "links"> {
  /** Sorted by address. */
  nodes: OverlayNode[];
  /** [source index in `nodes`, destination index, cost in milliseconds] */
  links: [number, number, number][];
}

/** Holds a tracker's latest status. */
export class OverlayWatch implements Watch<OverlayTold, OverlayNow> {
  private latest: OverlayNow | null = null;

  take(_asked: number, told: OverlayTold): void {
    this.latest = arranged(told);
  }

  pause(): void {
    // Keep the last status.
  }

  now(): OverlayNow | null {
    return this.latest;
  }
}

/** Number of heartbeat intervals in the suspicion timeout. */
const TURNS = 3;

/** Returns the remaining fraction of a node's timeout. It stays at 1 until a heartbeat is overdue. */
export function lifeOf({ silent_s }: Pick<NodeTold, "silent_s">, silence_s: number): number {
  const turn_s = silence_s / TURNS;
  return Math.min(1, Math.max(0, silence_s - silent_s) / (silence_s - turn_s));
}

const byName = new Intl.Collator("en", { numeric: true }).compare;

/** Sorts the nodes by address and attaches their links. */
export function arranged(told: OverlayTold): OverlayNow {
  const order = told.nodes.map((_, i) => i);
  const name = (i: number) => told.nodes[i]?.node ?? "";
  order.sort((a, b) => byName(name(a), name(b)));
  const places = new Map(order.map((i, place) => [i, place]));
  const short = shortener(told.nodes.map(({ node }) => node));
  const nodes = order.flatMap((i) => {
    const node = told.nodes[i];
    return node ? [{ ...node, short: short(node.node), links: [] as NodeLink[] }] : [];
  });
  const links = told.links.map(([from, to, cost]): [number, number, number] => [
    places.get(from) ?? 0,
    places.get(to) ?? 0,
    cost,
  ]);
  for (const [from, to, cost_ms] of links)
    nodes[from]?.links.push({ to: nodes[to]?.node ?? "", cost_ms });
  for (const node of nodes) node.links.sort((a, b) => a.cost_ms - b.cost_ms);
  return { ...told, nodes, links };
}

/** Shortens addresses to fit a disc: to the port on a single host, or to part of the host if ports are equal. */
export function shortener(names: readonly string[]): (name: string) => string {
  const split = (name: string): [string, string] => {
    const at = name.lastIndexOf(":");
    return [name.slice(0, at), name.slice(at + 1)];
  };
  const hosts = new Set(names.map((name) => split(name)[0]));
  const ports = new Set(names.map((name) => split(name)[1]));
  if (hosts.size <= 1) return (name) => split(name)[1];
  const isNumbered = [...hosts].every((host) => /^\d+(\.\d+){3}$/.test(host));
  const host = (name: string) => {
    const [whole] = split(name);
    return isNumbered ? whole.slice(whole.lastIndexOf(".")) : (whole.split(".")[0] ?? whole);
  };
  const isTold = new Set([...hosts].map((whole) => host(`${whole}:1`))).size === hosts.size;
  return ports.size <= 1 && isTold ? host : (name) => name;
}

// The client-side model of a tracker's overlay.

import type { StatusHistory } from "../services/polling";
import type { NodeStatus, OverlayStatus } from "./api";

/** An outgoing link. */
export interface NodeLink {
  to: string;
  cost_ms: number;
}

export interface OverlayNode extends NodeStatus {
  /** The node's address, without the host or port if all nodes share it. */
  short: string;
  /** The outgoing links, cheapest first. */
  links: NodeLink[];
}

/** An overlay at the latest poll. */
export interface OverlayState extends Omit<OverlayStatus, "nodes" | "links"> {
  /** Sorted by address. */
  nodes: OverlayNode[];
  /** [source index in `nodes`, destination index, cost in milliseconds] */
  links: [number, number, number][];
}

export class OverlayHistory implements StatusHistory<OverlayStatus, OverlayState> {
  private latest: OverlayState | null = null;

  record(_sentAt: number, status: OverlayStatus): void {
    this.latest = arranged(status);
  }

  pause(): void {
    // Keep the last status.
  }

  now(): OverlayState | null {
    return this.latest;
  }
}

/** Number of heartbeat intervals in the suspicion timeout. */
const HEARTBEATS_PER_TIMEOUT = 3;

/** Returns the remaining fraction of a node's suspicion timeout: 1 until a heartbeat is late. */
export function timeoutRemaining(
  { silent_s }: Pick<NodeStatus, "silent_s">,
  silence_s: number,
): number {
  const heartbeat_s = silence_s / HEARTBEATS_PER_TIMEOUT;
  return Math.min(1, Math.max(0, silence_s - silent_s) / (silence_s - heartbeat_s));
}

const byName = new Intl.Collator("en", { numeric: true }).compare;

/** Sorts the nodes by address and attaches their links. */
export function arranged(status: OverlayStatus): OverlayState {
  const order = status.nodes.map((_, i) => i);
  const name = (i: number) => status.nodes[i]?.node ?? "";
  order.sort((a, b) => byName(name(a), name(b)));
  const ranks = new Map(order.map((i, rank) => [i, rank]));
  const short = shortener(status.nodes.map(({ node }) => node));
  const nodes = order.flatMap((i) => {
    const node = status.nodes[i];
    return node ? [{ ...node, short: short(node.node), links: [] as NodeLink[] }] : [];
  });
  const links = status.links.map(([from, to, cost]): [number, number, number] => [
    ranks.get(from) ?? 0,
    ranks.get(to) ?? 0,
    cost,
  ]);
  for (const [from, to, cost_ms] of links)
    nodes[from]?.links.push({ to: nodes[to]?.node ?? "", cost_ms });
  for (const node of nodes) node.links.sort((a, b) => a.cost_ms - b.cost_ms);
  return { ...status, nodes, links };
}

/** Returns a function that abbreviates addresses by dropping the host or port that all of them share. */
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
  const isUnique = new Set([...hosts].map((whole) => host(`${whole}:1`))).size === hosts.size;
  return ports.size <= 1 && isUnique ? host : (name) => name;
}

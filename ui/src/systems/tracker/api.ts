// API for the status of trackers, the membership services of overlay networks.

import { request } from "../../api/client";
import type { StatusReply } from "../services/api";

export interface NodeStatus {
  /** host:port */
  node: string;
  standing: "alive" | "suspect";
  /** Seconds since the tracker last heard from the node. */
  silent_s: number;
  /** Number of times the node has registered. */
  incarnation: number;
  /** The nodes that have reported this node as failed. */
  reporters: string[];
}

export type NodeEvent =
  "REGISTER" | "UPDATE" | "REMOVE" | "PROBE_OK" | "PROBE_FAIL" | "LEAVE" | "GONE";

export interface MembershipEvent {
  ago_s: number;
  node: string;
  event: NodeEvent;
  /** The node that reported the event, or null if the affected node reported it itself. */
  by: string | null;
}

/** A snapshot of an overlay. Nodes and links are truncated if it is very large. */
export interface OverlayStatus {
  totals: { nodes: number; suspects: number; links: number };
  nodes: NodeStatus[];
  /** [source index in `nodes`, destination index, cost in milliseconds] */
  links: [number, number, number][];
  /** Recently departed nodes, with the seconds since they left. */
  gone: [string, number][];
  /** Newest first. */
  log: MembershipEvent[];
  /** A node that is silent for longer than this is suspected of having failed. */
  silence_s: number;
}

export const trackers = {
  status: (address: string, signal: AbortSignal) =>
    request<StatusReply<OverlayStatus>>(`/api/trackers/${encodeURIComponent(address)}`, { signal }),
};

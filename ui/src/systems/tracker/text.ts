// Text that describes a tracker's overlay.

import { plural, span } from "../../text/format";
import type { MembershipEvent, NodeEvent } from "./api";
import type { OverlayNode, OverlayState } from "./model";

const EVENT_LABELS: Record<NodeEvent, string> = {
  REGISTER: "registered",
  UPDATE: "announced its links",
  REMOVE: "reported as failed",
  PROBE_OK: "answered a probe",
  PROBE_FAIL: "did not answer a probe",
  LEAVE: "left",
  GONE: "removed after a timeout",
};

export function describeMembershipEvent({
  event,
  by,
}: Pick<MembershipEvent, "event" | "by">): string {
  return by === null ? EVENT_LABELS[event] : `reported by ${by}`;
}

/** Summarizes an overlay: "5 nodes and 20 links; 1 node suspected". */
export function overlaySentence({ totals, nodes, links }: OverlayState): string {
  const { suspects } = totals;
  const all = `${plural(totals.nodes, "node")} and ${plural(totals.links, "link")}`;
  const suspectText = suspects > 0 ? `; ${plural(suspects, "node")} suspected` : "";
  const isPart = nodes.length < totals.nodes || links.length < totals.links;
  const part = `. Showing ${plural(nodes.length, "node")} and ${plural(links.length, "link")}`;
  return `${all}${suspectText}${isPart ? part : ""}.`;
}

/** Formats a cost: "20.5 ms". */
export function formatCost(cost_ms: number): string {
  return span(cost_ms / 1000);
}

/** Summarizes a node's links: "3 links, 20.5 ms on average". */
export function describeLinks({ links }: Pick<OverlayNode, "links">): string {
  if (links.length === 0) return "no links";
  const mean = links.reduce((sum, { cost_ms }) => sum + cost_ms, 0) / links.length;
  return `${plural(links.length, "link")}, ${formatCost(mean)}${links.length > 1 ? " on average" : ""}`;
}

/** Maximum number of changes announced at once. */
const NAMED_MAX = 4;

/** Describes the changes between two polls for screen readers. Returns null if there are none. */
export function describeChanges(before: OverlayState | null, now: OverlayState): string | null {
  if (before === null) return null;
  const was = new Map(before.nodes.map(({ node, standing }) => [node, standing]));
  const is = new Set(now.nodes.map(({ node }) => node));
  const changes = [
    ...now.nodes.filter(({ node }) => !was.has(node)).map(({ node }) => `${node} joined.`),
    ...now.nodes
      .filter(({ node, standing }) => standing === "suspect" && was.get(node) === "alive")
      .map(({ node }) => `${node} is suspected.`),
    ...[...was.keys()].filter((node) => !is.has(node)).map((node) => `${node} was removed.`),
  ];
  if (changes.length > NAMED_MAX) return `${changes.slice(0, NAMED_MAX).join(" ")} And more.`;
  return changes.length > 0 ? changes.join(" ") : null;
}

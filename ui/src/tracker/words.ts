// Text that describes a tracker's overlay.

import type { HappenedTold, NodeEvent } from "../api/trackers";
import { plural, span } from "../words/format";
import type { OverlayNode, OverlayNow } from "./model";

const HAPPENED: Record<NodeEvent, string> = {
  REGISTER: "registered",
  UPDATE: "announced its links",
  REMOVE: "reported as failed",
  PROBE_OK: "answered a probe",
  PROBE_FAIL: "did not answer a probe",
  LEAVE: "left",
  GONE: "removed after a timeout",
};

/** Describes a membership event. */
export function happenedWords({ event, by }: Pick<HappenedTold, "event" | "by">): string {
  return by === null ? HAPPENED[event] : `reported by ${by}`;
}

/** "5 nodes and 20 links; 1 node suspected" */
export function overlaySentence({ totals, nodes, links }: OverlayNow): string {
  const { suspects } = totals;
  const all = `${plural(totals.nodes, "node")} and ${plural(totals.links, "link")}`;
  const doubt = suspects > 0 ? `; ${plural(suspects, "node")} suspected` : "";
  const isPart = nodes.length < totals.nodes || links.length < totals.links;
  const part = `. Showing ${plural(nodes.length, "node")} and ${plural(links.length, "link")}`;
  return `${all}${doubt}${isPart ? part : ""}.`;
}

/** Formats a cost: "20.5 ms". */
export function costWords(cost_ms: number): string {
  return span(cost_ms / 1000);
}

/** Summarizes a node's links: "3 links, 20.5 ms on average". */
export function linksWords({ links }: Pick<OverlayNode, "links">): string {
  if (links.length === 0) return "no links";
  const mean = links.reduce((sum, { cost_ms }) => sum + cost_ms, 0) / links.length;
  return `${plural(links.length, "link")}, ${costWords(mean)}${links.length > 1 ? " on average" : ""}`;
}

/** Maximum number of changes announced at once. */
const NAMED_MAX = 4;

/** Describes the changes between two polls for screen readers. Returns null if there are none. */
export function changeWords(before: OverlayNow | null, now: OverlayNow): string | null {
  if (before === null) return null;
  const was = new Map(before.nodes.map(({ node, standing }) => [node, standing]));
  const is = new Set(now.nodes.map(({ node }) => node));
  const news = [
    ...now.nodes.filter(({ node }) => !was.has(node)).map(({ node }) => `${node} joined.`),
    ...now.nodes
      .filter(({ node, standing }) => standing === "suspect" && was.get(node) === "alive")
      .map(({ node }) => `${node} is suspected.`),
    ...[...was.keys()].filter((node) => !is.has(node)).map((node) => `${node} was removed.`),
  ];
  if (news.length > NAMED_MAX) return `${news.slice(0, NAMED_MAX).join(" ")} And more.`;
  return news.length > 0 ? news.join(" ") : null;
}

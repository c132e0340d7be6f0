// Tooltip text for the space-time diagram.

import { describeIn } from "../log/format";
import { peerName, withHostNames } from "../model/hosts";
import { measuresLoss } from "../model/message-metrics";
import type { RunModel } from "../model/run";
import { openModel } from "../state/open-run";
import { bytes, plural, span } from "../text/format";
import { describeViolation } from "../text/sentences";
import { countAt } from "./draw/density";
import type { Hit } from "./hit-test";
import type { Arrow, Scene } from "./scene";

export interface TooltipText {
  title: string;
  lines: string[];
}

/** Returns the tooltip for the item under the pointer, or null if it has none. */
export function tooltipOf(model: RunModel, scene: Scene, hit: Hit): TooltipText | null {
  const label = (peer: number) => model.peers.label(peer);
  if (hit.at === "event") {
    const { event } = hit.mark;
    const line = { ...NO_LINE, ...event };
    return {
      title: `${peerName(model, event.peer, "Peer")}: ${event.kind}`,
      lines: [describeIn(model, line), span(event.t)].filter(Boolean),
    };
  }
  if (hit.at === "flag") {
    const { kind, peer, name, t } = hit.event;
    const text = withHostNames(model, hit.event.text);
    const what = kind === "violated" ? describeViolation(name) : text || name;
    const who = peer > 0 ? ` at ${peerName(model, peer)}` : "";
    return {
      title: `${what}${who}`,
      lines: [kind === "violated" ? text : "", span(t)].filter(Boolean),
    };
  }
  if (hit.at === "arrow") return arrowTooltip(hit.arrow, label);
  if (hit.at === "nothing") return null;
  const column = countAt(scene, hit.row, hit.t);
  if (!column) return null;
  return {
    title: `${peerName(model, hit.peer, "Peer")}: ${plural(column.count, "event")}`,
    lines: [`from ${span(column.from)} to ${span(column.to)}`],
  };
}

const NO_LINE = {
  ...{ id: "", t: 0, peer: 0, community: "", kind: "", other: null, name: "" },
  ...{ value: 0, goal: 0, bytes: 0, text: "", cause: null },
};

function arrowTooltip(arrow: Arrow, label: (peer: number) => string): TooltipText {
  const lines: string[] = [];
  const isStub = arrow.fromRow < 0 || arrow.toRow < 0;
  if (arrow.fromRow >= 0) lines.push(`sent at ${span(arrow.t0)}`);
  if (arrow.outcome === "lost") lines.push("lost in transit");
  if (arrow.outcome === "in flight") {
    const run = openModel.peek()?.present;
    lines.push(run && !measuresLoss(run) ? "no delivery was reported" : "still in flight");
  }
  if (arrow.outcome === "delivered") {
    const after = isStub ? "" : `, after ${span(arrow.t1 - arrow.t0)}`;
    lines.push(`delivered at ${span(arrow.t1)}${after}`);
  }
  if (arrow.bytes > 0) lines.push(bytes(arrow.bytes));
  if (isStub) lines.push(`peer ${label(arrow.fromRow < 0 ? arrow.from : arrow.to)} is not shown`);
  return {
    title: `${arrow.name || "message"}: ${label(arrow.from)} → ${label(arrow.to)}`,
    lines,
  };
}

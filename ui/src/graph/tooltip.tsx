// Tooltips of the graph.

import { roleLabel } from "../model/caption";
import { peerName } from "../model/hosts";
import { measuredBytes } from "../model/message-metrics";
import { natLabel } from "../model/nat";
import type { RunModel } from "../model/run";
import { exact, outOf, plural, span } from "../text/format";
import type { Size } from "./camera";
import type { Branch } from "./layout/tree";
import { bar } from "./settings";
import type { Viewport } from "./viewport";
import { groupOfUnit, type LinkSummary, type Unit } from "./worker-messages";

/** Estimated height per line, allowing for long lines that wrap. */
const LINE_PX = 28;

export interface Tip {
  title: string;
  lines: string[];
  at: [number, number];
}

export function Tooltip({ title, lines, at, size }: Tip & { size: Size }) {
  // Near the right edge, flip the tooltip to the other side of the pointer.
  const flip = at[0] > size.width - 240 ? "translateX(-100%) translateX(-28px)" : "";
  const high = 44 + LINE_PX * lines.length;
  const rise = at[1] > size.height - high ? "translateY(-100%) translateY(-28px)" : "";
  return (
    <div
      class="tip"
      data-testid="graph-tip"
      style={{ transform: `translate(${at[0] + 14}px, ${at[1] + 14}px) ${flip} ${rise}` }}
    >
      <strong>{title}</strong>
      {lines.map((line) => (
        <div key={line}>{line}</div>
      ))}
    </div>
  );
}

export function unitName(model: RunModel, viewport: Viewport, unit: Unit): string {
  if (unit > 0) return peerName(model, unit, "Peer");
  const group = groupOfUnit(unit);
  if (!model.aggregated)
    return viewport.report?.groups.find((card) => card.group === group)?.name ?? "Group";
  const [first, last] = model.groups.range(group);
  return `Peers ${exact(first)} to ${exact(last)}`;
}

export function tipOfUnit(
  viewport: Viewport,
  unit: Unit,
  at: [number, number],
  branches: readonly Branch[],
): Tip {
  const { model } = viewport;
  const title = unitName(model, viewport, unit);
  if (unit > 0) {
    const targets = model.aggregated
      ? (model.members.get(unit)?.[3] ?? [])
      : model.peers.targets(unit);
    const lines = targets
      .filter(([, , goal]) => goal > 0)
      .map(([t, now, goal]) => `${model.targets[t] ?? ""}: ${now}/${goal}`);
    const more = [...neighborLines(model, unit), ...firstDeliveryLines(model, unit, branches)];
    return {
      title,
      at,
      lines: [roleLabel(model, unit), natLabel(model, unit), ...lines, ...more].filter(Boolean),
    };
  }
  const card = model.aggregated
    ? model.groups.list[groupOfUnit(unit)]
    : viewport.report?.groups.find((group) => unit === -1 - group.group);
  if (!card) return { title, at, lines: [] };
  const lines = [`${outOf(card.done, card.peers, "peer")} done`];
  const isOpen = model.aggregated && model.members.has(model.groups.range(groupOfUnit(unit))[0]);
  if (!isOpen) lines.push(`${model.aggregated ? "Zoom in" : "Click"} to see its peers`);
  return { title, at, lines };
}

/** Returns the tooltip lines for a peer's gauge value and neighbor counts. */
function neighborLines({ relations, gauges }: RunModel, unit: Unit): string[] {
  const all = relations.names.map((name, i) => [name, relations.of(unit, i).length] as const);
  const some = all.filter(([, others]) => others > 0).map(([name, others]) => `${name}: ${others}`);
  const value = bar.value === null ? undefined : gauges.of(unit).get(bar.value);
  const measured = value === undefined ? [] : [`${bar.value}: ${exact(value)}`];
  return [...measured, ...(some.length > 0 ? [`Neighbors (${some.join(", ")})`] : [])];
}

function firstDeliveryLines(model: RunModel, unit: Unit, branches: readonly Branch[]): string[] {
  const branch = branches.find((b) => b.peer === unit);
  if (!branch) return [];
  return [`First message from ${peerName(model, branch.parent)} at ${span(branch.t)}`];
}

export function tipOfLink(viewport: Viewport, link: LinkSummary, at: [number, number]): Tip {
  const { model } = viewport;
  const [from, to] = [unitName(model, viewport, link.from), unitName(model, viewport, link.to)];
  const kinds = link.kinds.map(([kind, count, size]) =>
    [`${model.kinds[kind] || "message"}: ${exact(count)}`, measuredBytes(model.present, size)]
      .filter(Boolean)
      .join(", "),
  );
  const lines = link.lost > 0 ? [...kinds, `${exact(link.lost)} lost`] : kinds;
  return { title: `${from} → ${to}: ${plural(link.count, "message")}`, lines, at };
}

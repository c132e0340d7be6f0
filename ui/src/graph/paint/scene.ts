// The contents of one graph: its peers and groups, and their current appearance.

import { captionOf, isDown, isName } from "../../model/caption";
import type { Grouping } from "../../model/grouping";
import { type Group, groupProgress } from "../../model/groups";
import { type Peers, progressOf, Status } from "../../model/peers";
import type { RunModel } from "../../model/run";
import { exact } from "../../text/format";
import {
  type GroupSummary,
  groupOfUnit,
  type Layout,
  type Style,
  type Unit,
  unitOfGroup,
} from "../worker-messages";

export interface Appearance {
  status: number;
  /** Progress toward the peer's or group's targets, from 0 to 1, or -1 if it has none. */
  progress: number;
  done: boolean;
}

/** Maximum size of a group's disc relative to a peer's. The size grows sublinearly with the peer count. */
const GROUP_SIZE_MAX = 5;

/** The discs of one graph, in drawing order. */
export class Scene {
  readonly units: Int32Array;
  /** The size of each disc relative to a peer's, or null if there are no groups. */
  readonly sizes: Float32Array | null;
  /** Disc positions, as a flat array of (x, y) pairs. */
  coords: Float32Array;
  /** The disc spacing if the layout defines it. Otherwise it is estimated from the positions. */
  gap: number | null = null;
  /** The peer states from before a seek, kept until the new ones have loaded. */
  before: Peers | null = null;
  slots: Style["slots"];
  private readonly indexByPeer: Int32Array;
  private tallies: Group[] = [];

  constructor(
    readonly model: RunModel,
    units: Int32Array,
    /** How the peers are grouped, or null if they are not. */
    readonly grouping: Grouping | null,
  ) {
    this.units = units;
    this.coords = new Float32Array(2 * units.length);
    this.indexByPeer = this.index();
    this.sizes = grouping && !model.aggregated ? this.measure() : null;
    this.tally();
  }

  private index(): Int32Array {
    const { model, grouping } = this;
    const indexOfGroup = new Map<number, number>();
    const size = model.aggregated ? Math.max(0, ...this.units) : model.peers.size;
    const out = new Int32Array(size + 1).fill(-1);
    this.units.forEach((unit, i) => {
      if (unit > 0) out[unit] = i;
      else indexOfGroup.set(groupOfUnit(unit), i);
    });
    if (grouping)
      for (let peer = 1; peer <= size; peer++)
        if (out[peer] === -1) out[peer] = indexOfGroup.get(grouping.of[peer] ?? -1) ?? -1;
    return out;
  }

  private measure(): Float32Array {
    return Float32Array.from(this.units, (unit) => {
      const peers = unit < 0 ? (this.grouping?.counts[groupOfUnit(unit)] ?? 1) : 1;
      return unit < 0 ? Math.min(GROUP_SIZE_MAX, 1.4 + 0.35 * peers ** 0.4) : 1;
    });
  }

  get count(): number {
    return this.units.length;
  }

  /** Returns the index of a peer's disc or its group's disc, or -1 if it is not in this graph. */
  indexOf(peer: number): number {
    if (this.model.aggregated) return this.model.groups.of(peer);
    return this.indexByPeer[peer] ?? -1;
  }

  /** Returns whether the discs are placed on the protocol's key ring. */
  isCircle(layout: Layout): boolean {
    return layout === "own" && this.model.isCircle && !this.grouping && !this.model.aggregated;
  }

  /** Returns the disc index of a peer or group, or -1 if it is not shown. */
  indexOfUnit(unit: Unit): number {
    if (unit > 0) {
      const index = this.indexByPeer[unit] ?? -1;
      return this.units[index] === unit ? index : -1;
    }
    return this.units.indexOf(unit);
  }

  /** Sums the status and progress of each group's peers. */
  tally(): void {
    const { model, grouping } = this;
    if (!grouping || model.aggregated) return;
    this.tallies = grouping.counts.map((peers, index) => {
      return { index, peers, up: 0, done: 0, met: 0, current: 0, goal: 0 };
    });
    const { peers } = model;
    for (let peer = 1; peer <= peers.size; peer++) {
      const group = this.tallies[grouping.of[peer] ?? -1];
      if (!group) continue;
      const progress = peers.progress[peer] ?? -1;
      if (peers.status[peer] === Status.Up) group.up += 1;
      if (peers.done[peer] === 1) group.done += 1;
      if (progress < 0) continue;
      group.current += progress;
      group.goal += 1;
    }
  }

  group(unit: Unit): Group | undefined {
    const group = groupOfUnit(unit);
    return this.model.aggregated ? this.model.groups.list[group] : this.tallies[group];
  }

  appearance(index: number): Appearance {
    const unit = this.units[index] ?? 0;
    if (unit < 0) return groupAppearance(this.group(unit));
    const { peers, members, aggregated } = this.model;
    if (aggregated) {
      const row = members.get(unit);
      if (!row) return { status: Status.Waiting, progress: -1, done: false };
      return { status: row[1], progress: progressOf(row[3]), done: row[2] === 1 };
    }
    const of = (this.isLoading(unit) && this.before) || peers;
    return {
      status: of.status[unit] ?? 0,
      progress: of.progress[unit] ?? -1,
      done: of.done[unit] === 1,
    };
  }

  /** Returns whether a peer's state is still loading after a seek. Such peers are dimmed and show their old state. */
  isLoading(unit: Unit): boolean {
    if (!this.before || unit < 0) return false;
    const { peers } = this.model;
    return peers.status[unit] === Status.Waiting && (peers.progress[unit] ?? -1) < 0;
  }

  /** Returns the text inside a disc. */
  short(index: number): string {
    const unit = this.units[index] ?? 0;
    if (unit > 0) return isName(this.model.peers.label(unit)) ? "" : this.model.peers.label(unit);
    return exact(this.group(unit)?.peers ?? 0);
  }

  /** Returns the text beside a disc: its name, if any, and progress such as "messages: 10/50". */
  caption(index: number): string {
    const unit = this.units[index] ?? 0;
    if (unit < 0) return this.name(unit);
    return captionOf(this.model, unit);
  }

  /** Returns the palette index of a peer's role. */
  roleSlot(index: number): number | undefined {
    const unit = this.units[index] ?? 0;
    if (unit < 0 || isDown(this.model, unit)) return undefined;
    const role = this.model.published.roles.get(unit)?.name;
    return this.slots?.roles.find(([name]) => name === role)?.[1];
  }

  /** Returns the palette index of a message kind. */
  kindSlot(kind: number): number {
    return this.slots?.kinds[kind] ?? kind;
  }

  private name(unit: Unit): string {
    const name = this.grouping?.names[groupOfUnit(unit)];
    if (name !== undefined) return name;
    const [first, last] = this.model.groups.range(groupOfUnit(unit));
    return `${exact(first)} to ${exact(last)}`;
  }

  groupSummaries(): GroupSummary[] {
    const out: GroupSummary[] = [];
    for (const unit of this.units) {
      if (unit > 0) continue;
      const group = this.group(unit);
      const [peers, done] = [group?.peers ?? 0, group?.done ?? 0];
      out.push({ group: groupOfUnit(unit), name: this.name(unit), peers, done });
    }
    return out;
  }
}

function groupAppearance(group: Group | undefined): Appearance {
  if (!group) return { status: Status.Waiting, progress: -1, done: false };
  return {
    status: group.up > 0 ? Status.Up : group.done > 0 ? Status.Stopped : Status.Waiting,
    progress: groupProgress(group),
    done: group.peers > 0 && group.done >= group.peers,
  };
}

/** Returns the groups and peers to draw. An expanded or one-peer group is replaced by its peers. */
export function unitsOf(
  model: RunModel,
  community: number | null,
  grouping: Grouping | null,
  opened: readonly number[],
): Int32Array {
  if (model.aggregated) {
    const members = [...model.members.keys()].sort((a, b) => a - b);
    const groups = Array.from({ length: model.groups.count }, (_, group) => unitOfGroup(group));
    return Int32Array.from([...groups, ...members]);
  }
  const open = new Set(opened);
  const closed = new Set<number>();
  const peers: number[] = [];
  for (let id = 1; id <= model.peers.size; id++) {
    if (community !== null && !model.peers.communities(id).includes(community)) continue;
    const group = grouping?.of[id] ?? -1;
    const isCollapsed = group >= 0 && (grouping?.counts[group] ?? 0) > 1 && !open.has(group);
    if (isCollapsed) closed.add(group);
    else peers.push(id);
  }
  return Int32Array.from([...[...closed].sort((a, b) => a - b).map(unitOfGroup), ...peers]);
}

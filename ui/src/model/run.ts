// The client-side model of one run, built from the messages on its WebSocket.

import type {
  CursorRow,
  EdgeRow,
  Frame,
  Hello,
  HopRow,
  PeerRow,
  Run,
  ServerMessage,
} from "../api/types";
import { areOnCircle } from "./circle";
import { Edges } from "./edges";
import { Gauges } from "./gauges";
import { Groups } from "./groups";
import { LogBuffer } from "./log-buffer";
import { Peers, Status } from "./peers";
import { Published } from "./published";
import { Relations } from "./relations";

/** Cumulative traffic of one message kind. */
export interface KindCount {
  sent: number;
  bytes: number;
}

/** Called after each server message has been applied. The first argument holds the traffic to animate. */
export type FrameListener = (traffic: readonly EdgeRow[], message: ServerMessage) => void;

/** Maximum playback speed at which individual messages are animated. */
const ANIMATED_SPEED_MAX = 4;

/** The state of a run, kept up to date by `apply`. */
export class RunModel {
  /** The run's state at the cursor. */
  run: Run;
  /** The run's latest or final state, regardless of the cursor. */
  present: Run;
  /** Run time of the latest frame, in seconds. */
  t = 0;
  aggregated = false;
  communities: string[] = [];
  kinds: string[] = [];
  targets: string[] = [];
  measures: string[] = [];
  peers: Peers;
  edges: Edges;
  groups: Groups;
  /** The individual peers of the expanded groups, by peer number. */
  members = new Map<number, PeerRow>();
  /** Positions reported by the protocol (0 to 1), by peer number. */
  positions = new Map<number, [number, number]>();
  kindCounts: KindCount[] = [];
  readonly gauges = new Gauges();
  readonly relations = new Relations();
  published = new Published();
  /** Dissemination statistics per hop count. Only very large runs have them. */
  spread: HopRow[] = [];
  /** Whether the reported positions form a circle. */
  isCircle = false;
  logBuffer = new LogBuffer();
  /** Number of frames applied since this run was opened. */
  frames = 0;
  /** Number of events dropped from the trace because peers could not report them in time. */
  traceDropped = 0;
  /** The cursor, as last reported by the lab. */
  cursor: CursorRow | null = null;
  /** Fraction of the recording that the lab has loaded, or null once it is complete. */
  loading: number | null = null;
  /** Whether the `Hello` message has arrived. Until then, the run's size is unknown. */
  hasHello = false;
  private catchingUp = true;
  /** Whether the frames since the last `Hello` replay the past. */
  private past = false;
  private readonly listeners = new Set<FrameListener>();

  constructor(run: Run) {
    this.run = run;
    this.present = { ...run };
    this.peers = new Peers(0);
    this.edges = new Edges(0);
    this.groups = new Groups(0);
  }

  /** Applies one server message. */
  apply(message: ServerMessage): void {
    if (message.type === "hello") this.applyHello(message);
    else if (message.type === "frame") this.applyFrame(message);
  }

  /** Resets the model. The frames that follow a `Hello` rebuild the whole state. */
  private applyHello(hello: Hello): void {
    this.hasHello = true;
    this.run = { ...this.run, ...hello.run, id: this.run.id };
    this.past = hello.past === true;
    if (!this.past) this.present = { ...this.run };
    this.aggregated = hello.aggregated;
    this.communities = hello.communities;
    this.kinds = hello.kinds;
    this.targets = hello.targets;
    this.measures = hello.measures ?? [];
    this.gauges.clear();
    this.relations.clear(hello.relations ?? []);
    this.resize(hello.peers);
    this.kindCounts = [];
    this.published = new Published();
    this.spread = [];
    this.logBuffer = new LogBuffer();
    this.t = hello.past ? 0 : hello.run.virtual_seconds;
    this.catchingUp = hello.past === true || hello.run.events > 0;
    if (!hello.past) this.cursor = null;
    this.members.clear();
    for (const listener of this.listeners) listener([], hello);
  }

  private resize(peers: number): void {
    // Keep the names when the cursor moves to a time before their peers have started.
    const labels = this.peers.allLabels();
    this.peers = new Peers(this.aggregated ? 0 : peers);
    if (this.past)
      for (const [id, label] of Object.entries(labels)) this.peers.setLabel(Number(id), label);
    this.edges = new Edges(peers);
    this.groups = new Groups(peers);
  }

  private applyFrame(frame: Frame): void {
    this.frames += 1;
    this.t = Math.max(this.t, frame.t);
    if (frame.run) {
      const { trace_dropped, loading, ...state } = frame.run;
      Object.assign(this.run, state);
      // A replayed frame carries historical counts, which must not overwrite the latest state.
      if (!this.isPast(frame)) Object.assign(this.present, state);
      this.loading = loading ?? null;
      this.traceDropped = trace_dropped ?? this.traceDropped;
    }
    this.updateCursor(frame);
    this.updateNames(frame);
    // The peer count grows as external programs and remote statecharts join.
    if (!this.aggregated) this.peers.grow(frame.run?.peers ?? 0);
    for (const row of frame.peers ?? []) this.peers.apply(row);
    for (const [id, label] of Object.entries(frame.labels ?? {}))
      this.peers.setLabel(Number(id), label);
    for (const row of frame.groups ?? []) this.groups.apply(row);
    for (const row of frame.members ?? []) this.members.set(row[0], row);
    for (const [peer, x, y] of frame.positions ?? []) this.positions.set(peer, [x, y]);
    if (frame.positions) this.isCircle = areOnCircle(this.positions);
    this.relations.apply(frame);
    this.gauges.apply(frame.gauges ?? [], this.measures);
    this.gauges.leftOut = frame.gauges_left_out ?? this.gauges.leftOut;
    for (const row of frame.edges ?? []) this.edges.add(row, frame.t);
    for (const row of frame.deliveries ?? []) this.edges.deliver(row);
    this.published.apply(frame);
    this.spread = frame.spread ?? this.spread;
    if (frame.edges_hidden !== undefined) this.edges.setHidden(frame.edges_hidden);
    for (const [kind, sent, bytes] of frame.kinds ?? []) this.kindCounts[kind] = { sent, bytes };
    this.logBuffer.append(frame.log ?? [], frame.log_skipped ?? 0);
    const traffic = this.catchingUp || !this.moving ? [] : (frame.edges ?? []);
    this.catchingUp = false;
    for (const listener of this.listeners) listener(traffic, frame);
  }

  private isPast(frame: Frame): boolean {
    const at = frame.cursor ?? this.cursor;
    return at ? !at.live : this.past;
  }

  /** Updates the cursor. Live frames usually omit it, so it is advanced by their event count. */
  private updateCursor(frame: Frame): void {
    if (frame.cursor) this.cursor = frame.cursor;
    else if (this.cursor?.live) {
      const n = this.cursor.n + (frame.log?.length ?? 0) + (frame.log_skipped ?? 0);
      const event = frame.log?.at(-1) ?? this.cursor.event;
      this.cursor = { ...this.cursor, t: frame.t, n, of: n, event };
    }
  }

  /** Whether to animate traffic. False while a recording loads and after a seek. */
  private get moving(): boolean {
    const { cursor } = this;
    if (cursor && !cursor.live) return cursor.speed > 0 && cursor.speed <= ANIMATED_SPEED_MAX;
    return this.loading === null && this.run.live;
  }

  /** The displayed run time, in seconds. */
  get now(): number {
    return this.cursor && !this.cursor.live ? this.cursor.t : this.t;
  }

  /** Sets the zoomed-in groups of a very large run, and discards the peers of all other groups. */
  focus(groups: readonly number[]): void {
    for (const peer of this.members.keys())
      if (!groups.includes(this.groups.of(peer))) this.members.delete(peer);
  }

  private updateNames(frame: Frame): void {
    if (frame.dict?.communities) this.communities = frame.dict.communities;
    if (frame.dict?.kinds) this.kinds = frame.dict.kinds;
    if (frame.dict?.targets) this.targets = frame.dict.targets;
    if (frame.dict?.measures) this.measures = frame.dict.measures;
  }

  /** Calls `listener` after every server message, until the returned function is called. */
  listen(listener: FrameListener): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** Returns a peer's last known status. Also works for the peers of an expanded group. */
  statusOf(id: number): number {
    return this.members.get(id)?.[1] ?? this.peers.status[id] ?? Status.Waiting;
  }

  /** Returns whether there is data for this individual peer, not just for its group. */
  hasPeer(id: number): boolean {
    return this.aggregated ? this.members.has(id) : id <= this.peers.size;
  }

  /** Whether deliveries are counted per link. False if the run is aggregated or has only sends. */
  get countsDeliveries(): boolean {
    return !this.aggregated && this.run.messages.delivered > 0;
  }

  /** Number of peers that have declared themselves done and have met their targets. */
  get done(): number {
    return this.aggregated ? this.groups.done : this.peers.doneCount;
  }

  get size(): number {
    return this.aggregated ? this.run.peers : this.peers.size;
  }

  /** Describes a peer in text: its progress toward each target, and its label. */
  caption(id: number): string {
    const targets = this.peers
      .targets(id)
      .filter(([, , goal]) => goal > 0)
      .map(([target, current, goal]) => `${this.targets[target] ?? "target"}: ${current}/${goal}`);
    return [...targets, `id: ${this.peers.label(id)}`].join(", ");
  }
}

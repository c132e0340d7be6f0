// Messages between the main thread and the render worker.

import type { Conditions } from "../api/faults";
import type { ServerMessage } from "../api/types";
import type { Collapse } from "../model/grouping";
import type { Snapshot } from "../model/snapshot";
import type { Camera, Size } from "./camera";
import type { Palette } from "./colors";

export const LAYOUTS = ["ring", "grid", "force", "places", "tree", "own"] as const;
export type Layout = (typeof LAYOUTS)[number];

/** The quantity that determines link width. */
export type Measure = "count" | "bytes";

/** A node of the graph: a peer number, or `-1 - group` for a group. */
export type Unit = number;

export const unitOfGroup = (group: number): Unit => -1 - group;
export const groupOfUnit = (unit: Unit): number => -1 - unit;

export interface Style {
  palette: Palette;
  layout: Layout;
  collapse: Collapse;
  /** Indices of the groups that are expanded into individual peers. */
  opened: number[];
  hiddenKinds: number[];
  /** Palette indices of the message kinds and of the roles. */
  slots?: { kinds: number[]; roles: [string, number][] };
  by: Measure;
  hiddenRelations: number[];
  /** The gauge drawn as a bar at each peer, or null for no bars. */
  bar: string | null;
  hover: Unit | null;
  selected: number | null;
  /** The destination of the path drawn from the selected peer. */
  goal: number | null;
  /** The selected link. */
  link: [number, number] | null;
  lassoed: number[];
  /** Whether to reduce motion. */
  still: boolean;
  /** Hides captions even if there is room for them. */
  plain?: boolean;
}

export type ToWorker =
  | { type: "known"; snapshot: Snapshot }
  | { type: "word"; message: ServerMessage }
  /** A server message as raw JSON. */
  | { type: "text"; text: string }
  | { type: "plan"; plan: unknown }
  | { type: "focus"; groups: number[] }
  | { type: "open"; graphId: number; community: number | null; style: Style }
  | { type: "close"; graphId: number }
  | { type: "look"; graphId: number; size: Size; ratio: number; camera: Camera }
  | { type: "style"; graphId: number; style: Partial<Style> }
  /** The dissemination tree, as a flat array of (peer, parent, seconds) triples. */
  | { type: "tree"; graphId: number; parents: Float64Array }
  | { type: "drag"; graphId: number; unit: Unit; x: number; y: number; held: boolean }
  | { type: "probe"; graphId: number; probeId: number; at: [number, number] }
  /** Acknowledges a frame, allowing the worker to send the next. */
  | { type: "shown"; graphId: number };

export interface GroupSummary {
  group: number;
  name: string;
  peers: number;
  done: number;
}

/** The computed layout of a graph. */
export interface Placed {
  units: Int32Array;
  /** x, y, x, y, ... in world coordinates. */
  coords: Float32Array;
  /** The size of each disc relative to a peer's, or null if there are no groups. */
  sizes: Float32Array | null;
  /** Typical spacing between discs. */
  gap: number;
  /** Spacing of the peers inside a cell, or null if no cell is expanded. */
  inner: number | null;
  /** Whether the layout is new, in which case the camera zooms to fit. */
  isNew: boolean;
}

export interface LinkSummary {
  from: Unit;
  to: Unit;
  count: number;
  bytes: number;
  lost: number;
  /** [kind, count, bytes] */
  kinds: [number, number, number][];
}

/** Counts the faulty links among those that have carried traffic, each direction separately. */
export interface NetworkReport {
  /** Whether any link is cut or degraded, including links that have carried no traffic. */
  isBroken: boolean;
  cut: number;
  worse: number;
  /** The conditions of the degraded links, if they are all the same. */
  conditions: Conditions | null;
  /** The default link conditions, if a fault has changed them. */
  everywhere: Conditions | null;
}

/** Counts of the neighbor links: how many were drawn, and how many exist. */
export interface RelationReport {
  drawn: number;
  known: number;
}

/** Statistics of a rendered frame. */
export interface Report {
  related: RelationReport;
  /** The largest gauge value drawn as a bar, or 0 if there are no bars. */
  longest: number;
  units: number;
  /** Number of links drawn. */
  edges: number;
  /** Total number of links. */
  known: number;
  /** The shortest path between the two selected peers over the observed links, or null. */
  path: number[] | null;
  /** Whether the path follows the direction of every link. */
  forward: boolean;
  /** Number of peers on each side of the active partition. Empty if there is none. */
  sides: number[];
  networkState: NetworkReport;
  /** The collapsed groups, if any. */
  groups: GroupSummary[];
  /** Rendering time of the frame. */
  paint_ms: number;
}

export type FromWorker =
  | { type: "placed"; graphId: number; placed: Placed }
  | { type: "drawn"; graphId: number; bitmap: ImageBitmap; camera: Camera; report: Report }
  | { type: "probed"; graphId: number; probeId: number; link: LinkSummary | null };

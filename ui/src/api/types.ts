// Types of the lab's HTTP and WebSocket API.

/** Whether a run is simulated or uses real processes. */
export type Mode = "sim" | "processes";

/** A parameter value, as sent by the form. */
export type Value = number | boolean | string;

/** An experiment parameter. The form has one field for each. */
export interface Param {
  name: string;
  kind: "count" | "number" | "flag" | "text" | "choice" | "span" | "expression";
  default: Value;
  help?: string | null;
  min?: number | null;
  max?: number | null;
  choices?: string[] | null;
  variables?: string[] | null;
  /** Whether a saved run has fixed its value. */
  is_fixed?: boolean;
}

export interface Experiment {
  name: string;
  title: string;
  about: string;
  /** The gallery heading under which the experiment is listed. */
  topic?: string;
  /** Whether the experiment is part of the binary, and not a file. */
  embedded?: boolean;
  /** Whether it is a Compose file, whose search begins with a table of faults. */
  compose?: boolean;
  protocol: string;
  modes: Mode[];
  parameters: Param[];
  network: string;
  faults: { at_s: number; text: string }[];
  stop: string;
  /** The seed set in the experiment's file, if any. */
  seed?: number | null;
  /** The values that a search tries for the parameters that the user leaves open. */
  explored?: Record<string, Value[]>;
  /** Whether it is a saved failure. */
  failure?: boolean;
  /** Whether its peers are simulated hosts. */
  hosts?: boolean;
  /** The properties that the experiment checks. */
  checks?: string[];
  source: string;
  /** The error, if the file failed to load. */
  broken: { message: string; line?: number | null; column?: number | null } | null;
}

/** A validation error for one value, with its position. */
export interface FieldError {
  field: string | null;
  message: string;
  line?: number | null;
  column?: number | null;
  /** Suggested remedy, if any. */
  next?: string | null;
}

/** The result of validating the form. */
export interface Check {
  ok: boolean;
  errors: FieldError[];
  totals: Record<string, number>;
  warnings?: { field: string | null; message: string }[];
}

export interface RunRequest {
  experiment: string;
  values: Record<string, Value>;
  as: Mode;
  seed: number;
  speed: string;
  record: boolean;
  time_limit_s?: number;
  peers_per_process?: number;
}

export type Outcome = "completed" | "time-limit" | "stopped" | "violated" | "failed";

/** Cumulative message counts of a run. */
export interface Messages {
  sent: number;
  delivered: number;
  dropped: number;
  bytes: number;
}

/** Number of peers that have met a target, out of the peers that declared it. */
export interface TargetCount {
  met: number;
  peers: number;
}

/** The fields of a run that change while it is in progress. */
export interface RunState {
  state: "starting" | "running" | "ended";
  outcome: Outcome | null;
  virtual_seconds: number;
  wall_seconds: number;
  events: number;
  messages: Messages;
  targets: Record<string, TargetCount>;
  digest: string | null;
  error: string | null;
}

/** One run, live or recorded. */
export interface Run extends RunState {
  id: string;
  /** The run's stable name, which the UI uses in URLs and as its id. */
  link?: string;
  /** The simulation speed: a factor or `"max"`. Set only while this lab runs the simulation. */
  speed?: string | null;
  name: string;
  experiment: string;
  title: string;
  mode: string;
  seed: number | string | null;
  peers: number;
  started: string;
  folder: string | null;
  pids: number[];
  live: boolean;
  /** The resolved parameters passed to the protocol. */
  parameters?: Record<string, unknown> | null;
  /** The values entered in the form. */
  values?: Record<string, Value> | null;
  plan?: unknown;
  /** The run that this one was branched from. */
  parent?: { run: string; at_s: number } | null;
  /** The names of the checked properties. */
  checks?: string[];
  violations?: Violation[];
  /** Number of faults in the plan that were injected manually. */
  by_hand?: number;
}

export interface Violation {
  property: string;
  at_s: number;
  event: string | null;
  /** The peer number, or 0 if the violation applies to the whole run. */
  peer: number;
  text: string;
}

/** One event of the log. Ids are strings because they exceed the safe integer range. */
export interface LogLine {
  id: string;
  t: number;
  peer: number;
  community: string;
  kind: string;
  other: number | null;
  name: string;
  value: number;
  goal: number;
  bytes: number;
  text: string;
  cause: string | null;
}

export interface LogPage {
  events: LogLine[];
  more: boolean;
}

/** The first message on a run's WebSocket. */
export interface Hello {
  type: "hello";
  run: Run;
  peers: number;
  aggregated: boolean;
  communities: string[];
  kinds: string[];
  targets: string[];
  /** Gauge names. */
  measures?: string[];
  /** Names of the neighbor relations between peers. */
  relations?: string[];
  /** Whether the following frames replay the past instead of following the live run. */
  past?: boolean;
}

/** A peer's progress toward one target: [target index, current value, goal]. */
export type TargetCell = [number, number, number];
/** A peer's state: [peer, status, done, targets, communities, process id or 0]. */
export type PeerRow = [number, number, number, TargetCell[], number[], number];
/**
 * [from, to, kind, community, count, bytes, lost, last] for the messages since the previous frame. `last` is the run
 * time in microseconds of the latest send or loss. After a seek, it can be any time before the frame.
 */
export type EdgeRow = [number, number, number, number, number, number, number, number?];
/** [message kind, messages sent, bytes sent], cumulative since the start of the run. */
export type KindRow = [number, number, number];
/** A group: [index, peers, peers up, peers done, peers meeting all targets, total value, goal]. */
export type GroupRow = [number, number, number, number, number, number, number];

/** [peer, gauge, value]. The value is null after the peer restarts. */
export type GaugeRow = [number, number, number | null];

/** A peer's current neighbors in one relation: [peer, relation index, neighbors]. */
export type RelatedRow = [number, number, number[]];
/** Totals of one relation: [peers with at least one neighbor, total number of neighbors]. */
export type RelatedTotal = [number, number];
/** A peer and the [from, to] ring ranges it owns, from 0 to 1 clockwise from the top. */
export type RangeRow = [number, [number, number][]];

/** Data that a peer published in a trace note: [peer, note name, note text]. */
export type PublishedRow = [number, string, string];
export type OperationRow = [
  position: number,
  peer: number,
  text: string,
  key: number | null,
  invoked: [event: string, t: number],
  completed: [event: string, t: number] | null,
  result: string,
  failed: boolean,
  id: string,
];
/** Dissemination statistics for one hop count: [peers reached, first arrival, last arrival]. */
export type HopRow = [peers: number, first: number, last: number];

/** An incremental update: the changes to a run since the previous frame. */
export interface Frame {
  type: "frame";
  t: number;
  run?: Partial<RunState> & {
    /** Current number of peers. */
    peers?: number;
    trace_dropped?: number;
    /** Fraction of the recording loaded so far. Absent once loading is complete. */
    loading?: number;
  };
  dict?: {
    communities?: string[];
    kinds?: string[];
    targets?: string[];
    measures?: string[];
    relations?: string[];
  };
  peers?: PeerRow[];
  labels?: Record<string, string>;
  edges?: EdgeRow[];
  /** Deliveries per link, summed over all message kinds. */
  deliveries?: EdgeRow[];
  published?: PublishedRow[];
  operations?: OperationRow[];
  operations_total?: number;
  spread?: HopRow[];
  edges_hidden?: number;
  kinds?: KindRow[];
  log?: LogLine[];
  log_skipped?: number;
  groups?: GroupRow[];
  cursor?: CursorRow;
  /** The individual peers of the groups that the user has zoomed in on. */
  members?: PeerRow[];
  /** The error message, if the client's last request failed. */
  problem?: string;
  /** Positions reported by the protocol: [peer, x, y], with coordinates from 0 to 1. */
  positions?: [number, number, number][];
  gauges?: GaugeRow[];
  /** Number of gauge values that the lab dropped because there were too many. */
  gauges_left_out?: number;
  related?: RelatedRow[];
  related_totals?: RelatedTotal[];
  ranges?: RangeRow[];
}

/** The playback position in a run. */
export interface CursorRow {
  /** Run time in seconds. */
  t: number;
  /** Number of events up to the cursor. */
  n: number;
  /** Number of events recorded so far. */
  of: number;
  /** The last event at or before the cursor. */
  event: LogLine | null;
  /** Playback speed in run seconds per wall-clock second, or 0 when paused. */
  speed: number;
  /** Whether the cursor follows the live run instead of showing its past. */
  live: boolean;
}

/** A request from the browser on a run's WebSocket. */
export type ClientMessage =
  | { type: "seek"; t: number }
  | { type: "seek"; event: string }
  | { type: "step"; by: number }
  | { type: "play"; speed: number }
  | { type: "pause" }
  | { type: "live" }
  | { type: "focus"; groups: number[] };

export type ServerMessage = Hello | Frame;

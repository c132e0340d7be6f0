// The data that the protocol has published up to the cursor: roles, logs, tables, matrices, operations, requests and
// the default view. docs/debug/traces.md specifies the trace notes that carry it.

import type { Frame, OperationRow, PublishedRow } from "../api/types";

/** The lab retains only this many of the latest operations. */
const OPERATIONS_MAX = 1000;

export interface Role {
  name: string;
  detail: string;
}

export interface Log {
  first: number;
  committed: number;
  /** The entries, run-length encoded. */
  runs: { count: number; text: string }[];
}

/** A published table: maps each peer to its values by column name. */
export type Table = Map<number, Map<string, string>>;

export interface Operation {
  /** Index among all operations of the run. */
  position: number;
  peer: number;
  text: string;
  /** Ring position of the operation's key, from 0 to 1. */
  key: number | null;
  /** The operation's number, which violation messages cite as `#id`. */
  id: string;
  invoked: [event: string, t: number];
  completed: [event: string, t: number] | null;
  result: string;
  failed: boolean;
}

export interface Request {
  example: string;
  about: string;
}

function entry<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const value = map.get(key) ?? make();
  map.set(key, value);
  return value;
}

export class Published {
  readonly roles = new Map<number, Role>();
  /** Logs by title, then by peer. */
  readonly logs = new Map<string, Map<number, Log>>();
  readonly tables = new Map<string, Table>();
  /** Tables whose columns are peers. */
  readonly matrices = new Map<string, Table>();
  view: string | null = null;
  operationsTotal = 0;
  private readonly requests = new Map<number, Request[]>();
  private readonly byPosition = new Map<number, Operation>();
  private sorted: Operation[] | null = null;

  apply(frame: Frame): void {
    for (const row of frame.published ?? []) this.set(row);
    for (const row of frame.operations ?? []) this.setOperation(row);
    if (frame.operations_total === undefined) return;
    this.operationsTotal = frame.operations_total;
    for (const position of this.byPosition.keys())
      if (position < this.operationsTotal - OPERATIONS_MAX) this.byPosition.delete(position);
    this.sorted = null;
  }

  private set([peer, name, text]: PublishedRow): void {
    const fields = text.split("\t");
    const [title = "", second = "", third = ""] = fields;
    if (name === "role") this.roles.set(peer, { name: title, detail: second });
    else if (name === "view") this.view = title;
    else if (name === "requests") this.requests.set(peer, requestsOf(fields));
    else if (name === "log") entry(this.logs, title, () => new Map()).set(peer, logOf(fields));
    else if (name === "cell" || name === "matrix") {
      const table = entry(name === "cell" ? this.tables : this.matrices, title, () => new Map());
      entry(table, peer, () => new Map()).set(second, third);
    } else if (name === "reset") {
      const titled = [this.logs, this.tables, this.matrices].flatMap((all) => [...all.values()]);
      for (const values of [this.roles, this.requests, ...titled]) values.delete(peer);
    }
  }

  private setOperation(row: OperationRow): void {
    const [position, peer, text, key, invoked, completed, result, failed, id] = row;
    this.byPosition.set(position, {
      position,
      peer,
      text,
      key,
      id,
      invoked,
      completed,
      result,
      failed,
    });
  }

  /** The operations in order of invocation. */
  get operations(): readonly Operation[] {
    this.sorted ??= [...this.byPosition.values()].sort((a, b) => a.position - b.position);
    return this.sorted;
  }

  /** The operation that an event invokes or completes. */
  operationOf(event: string | null): Operation | undefined {
    return this.operations.find((it) => it.invoked[0] === event || it.completed?.[0] === event);
  }

  /**
   * Returns the requests that a peer accepts. A peer numbered above all those that published a list
   * uses the list of the highest-numbered one.
   */
  requestsAt(peer: number): readonly Request[] {
    const last = Math.max(...this.requests.keys());
    return this.requests.get(Math.min(peer, last)) ?? [];
  }

  /** Returns the roles in the row format of the lab's frames, for the render worker. */
  roleRows(): PublishedRow[] {
    return [...this.roles].map(([peer, { name, detail }]) => [peer, "role", `${name}\t${detail}`]);
  }
}

function requestsOf(fields: readonly string[]): Request[] {
  const all = fields.map((example, i) => ({ example, about: fields[i + 1] ?? "" }));
  return all.filter(({ example }, i) => i % 2 === 0 && example !== "");
}

function logOf([, first, committed, ...fields]: readonly string[]): Log {
  const runs = fields.map((field) => {
    return { count: Number.parseInt(field, 10), text: field.slice(field.indexOf(" ") + 1) };
  });
  return {
    first: Number(first) || 0,
    committed: Number(committed) || 0,
    runs: runs.filter(({ count }) => count > 0),
  };
}

/** Sorts logs, tables or matrices by title, so that updates do not reorder them. */
export function byTitle<T>(all: ReadonlyMap<string, T>): [title: string, T][] {
  return [...all].sort(([a], [b]) => a.localeCompare(b));
}

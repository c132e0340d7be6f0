// HTTP client for the lab. Every failure becomes a `LabError` with a readable message.

import type { Check, Experiment, LogPage, Mode, Run, RunRequest, Value } from "./types";

export class LabError extends Error {
  /** HTTP status, or 0 if the lab did not respond. */
  readonly status: number;
  readonly field: string | null;
  readonly line: number | null;
  readonly column: number | null;
  /** Suggested remedy, if any. */
  readonly next: string | null;

  constructor(status: number, message: string, more: Partial<LabError> = {}) {
    super(message);
    this.name = "LabError";
    this.status = status;
    this.field = more.field ?? null;
    this.line = more.line ?? null;
    this.column = more.column ?? null;
    this.next = more.next ?? null;
  }

  /** The message, followed by the suggested remedy if there is one. */
  get sentence(): string {
    return this.next ? `${this.message}; ${this.next}` : this.message;
  }
}

/** Returns what to tell the user about any error. */
export function sentenceOf(error: unknown): string {
  return error instanceof LabError ? error.sentence : String(error);
}

const UNREACHABLE = "The lab has stopped or is not responding. Restart it with: rumormill lab";
const SIGNED_OUT =
  "This page is not authorized. Open the URL that the lab printed in the terminal.";

/** Sends a request and returns its JSON body. Throws a `LabError` on any failure other than an abort. */
export async function request<T>(path: string, init: RequestInit = {}): Promise<T> {
  let response: Response;
  try {
    response = await fetch(path, {
      ...init,
      headers: { Accept: "application/json", ...init.headers },
      credentials: "same-origin",
      cache: "no-store",
    });
  } catch (error) {
    if (error instanceof DOMException && error.name === "AbortError") throw error;
    throw new LabError(0, UNREACHABLE);
  }
  if (response.ok)
    return (response.status === 204 ? null : await response.json().catch(() => null)) as T;
  throw await errorOf(response);
}

async function errorOf(response: Response): Promise<LabError> {
  if (response.status === 401) return new LabError(401, SIGNED_OUT);
  if (response.status === 502) return new LabError(0, UNREACHABLE);
  const body: unknown = await response.json().catch(() => null);
  const error = (body as { error?: Partial<LabError> } | null)?.error;
  return new LabError(
    response.status,
    error?.message ?? `The lab rejected the request (HTTP ${response.status}).`,
    error ?? {},
  );
}

export function post(body: unknown, signal?: AbortSignal): RequestInit {
  return {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(body),
    signal: signal ?? null,
  };
}

export interface LogQuery {
  kind?: string;
  text?: string;
  peer?: string;
  before?: string;
  limit?: number;
}

function query(of: LogQuery): string {
  const parts = new URLSearchParams();
  for (const [key, value] of Object.entries(of))
    if (value !== undefined && value !== "") parts.set(key, String(value));
  return parts.toString();
}

/** Uses the run's stable name as its id, because ids like `r1` are reused after a restart. */
function byLink(run: Run): Run {
  return { ...run, id: run.link ?? run.id };
}

export const lab = {
  experiments: () =>
    request<{ experiments: Experiment[] }>("/api/experiments").then((a) => a.experiments),
  check: (
    order: { experiment: string; values: Record<string, Value>; as: Mode },
    signal: AbortSignal,
  ) => request<Check>("/api/check", post(order, signal)),
  start: (order: RunRequest) =>
    request<{ run: string }>("/api/runs", post(order)).then((a) => a.run),
  runs: () => request<{ runs: Run[] }>("/api/runs").then((a) => a.runs.map(byLink)),
  run: (id: string) => request<Run>(`/api/runs/${encodeURIComponent(id)}`).then(byLink),
  setSpeed: (id: string, speed: string) =>
    request<unknown>(`/api/runs/${encodeURIComponent(id)}/speed`, post({ speed })),
  stop: (id: string) => request<unknown>(`/api/runs/${encodeURIComponent(id)}/stop`, post({})),
  remove: (id: string) =>
    request<unknown>(`/api/runs/${encodeURIComponent(id)}`, { method: "DELETE" }),
  log: (id: string, of: LogQuery, signal?: AbortSignal) =>
    request<LogPage>(`/api/runs/${encodeURIComponent(id)}/log?${query(of)}`, {
      signal: signal ?? null,
    }),
};

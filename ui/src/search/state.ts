// Trace search state, shared by all views that show events. The query is stored in the URL.

import { computed, effect, signal } from "@preact/signals";
import { LabError } from "../api/client";
import { trace } from "../api/trace";
import type { LogLine } from "../api/types";
import { route, updateRoute } from "../state/route";
import { isPattern, parseQuery } from "./query";

/** Number of results per request. */
export const PAGE = 500;
export const RESULTS_MAX = 10_000;

/** A matching event, or a pair for a two-event pattern. `second` is null if there is no pair. */
export type Result = readonly [first: LogLine, second: LogLine | null];

export interface Search {
  run: string;
  text: string;
  busy: boolean;
  error: { sentence: string; column: number | null } | null;
  results: readonly Result[];
  /** Whether the query is a two-event pattern. */
  pairs: boolean;
  /** Continuation token for the next page, if there is one. */
  next: string | null;
  more: boolean;
  scanned: number;
  /** Index of the current result, or -1. */
  at: number;
}

export const search = signal<Search | null>(null);

/** The events of all results, without duplicates. */
export const foundEvents = computed<readonly LogLine[]>(() => {
  const all = new Map<string, LogLine>();
  for (const [first, second] of search.value?.results ?? []) {
    all.set(first.id, first);
    if (second) all.set(second.id, second);
  }
  return [...all.values()];
});

let inFlight: AbortController | null = null;

/** Reruns the search whenever the query in the URL changes. */
export function followSearch(): () => void {
  const stop = effect(() => {
    const at = route.value;
    const [run, text] = at.at === "run" ? [at.run, at.find] : [null, null];
    const now = search.peek();
    if (now?.run === run && now?.text === text) return;
    inFlight?.abort();
    if (run && text) void begin(run, text);
    else search.value = null;
  });
  return () => {
    stop();
    inFlight?.abort();
  };
}

/** Starts a search. Empty text clears it. */
export function find(text: string): void {
  const trimmed = text.trim();
  // Repeating a query refreshes its results, because the run may have advanced.
  if (trimmed && trimmed === search.peek()?.text) void begin(search.peek()?.run ?? "", trimmed);
  updateRoute({ find: trimmed || null });
}

async function begin(run: string, text: string): Promise<void> {
  const nothing = { results: [], pairs: false, next: null, more: false, scanned: 0, at: -1 };
  search.value = { run, text, busy: true, error: null, ...nothing };
  await fetchPage(run, text, undefined);
}

export async function findMore(): Promise<void> {
  const now = search.peek();
  if (!now?.more || !now.next || now.busy || now.results.length >= RESULTS_MAX) return;
  search.value = { ...now, busy: true };
  await fetchPage(now.run, now.text, now.next ?? undefined);
}

async function fetchPage(run: string, text: string, after: string | undefined): Promise<void> {
  inFlight?.abort();
  const controller = new AbortController();
  inFlight = controller;
  try {
    const query = { ...parseQuery(text), limit: PAGE, ...(after ? { after } : {}) };
    const found = await trace.search(run, query, controller.signal);
    const now = search.peek();
    if (controller.signal.aborted || !now) return;
    const pairs = isPattern(text);
    const fresh: readonly Result[] = pairs
      ? found.matches.map(([first, second]) => [first, second] as const)
      : found.events.map((event) => [event, null] as const);
    const results = [...now.results, ...fresh];
    const { more, next } = found;
    const scanned = now.scanned + found.scanned;
    search.value = { ...now, busy: false, error: null, results, pairs, more, next, scanned };
  } catch (error) {
    const now = search.peek();
    if (controller.signal.aborted || !now) return;
    const refused = error instanceof LabError;
    const sentence = refused ? error.sentence : String(error);
    const column = refused ? error.column : null;
    search.value = { ...now, busy: false, error: { sentence, column } };
  }
}

/** Selects a result, wrapping around at both ends. */
export function selectResult(index: number): void {
  const now = search.peek();
  if (!now || now.results.length === 0) return;
  const at = (index + now.results.length) % now.results.length;
  search.value = { ...now, at };
  const event = now.results[at]?.[0];
  if (event) updateRoute({ event: event.id });
}

/** Moves the selection forward by `by` results, or backward if `by` is negative. */
export function nextResult(by: number): void {
  const now = search.peek();
  if (now) selectResult(now.at < 0 && by < 0 ? -1 : now.at + by);
}

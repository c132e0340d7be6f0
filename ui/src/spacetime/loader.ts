// Loads the data for the visible range. Prefetches a margin so that panning does not wait, aborts obsolete requests,
// and keeps the old data until the new data arrives.

import { sentenceOf } from "../api/client";
import { type SpacetimeQuery, trace } from "../api/trace";
import type { Span } from "./geometry";
import { type Scene, sceneOf } from "./scene";

/** Number of visible events above which they are aggregated into histograms. */
export const EVENTS_MAX = 4000;
/** Debounce delay for requests during panning and zooming. */
const DEBOUNCE_MS = 70;
/** Histograms are reloaded at a finer resolution once their columns are wider than this. */
const COLUMN_PX_MAX = 4;

export interface SceneRequest {
  /** The time range, or null for the whole run. */
  span: Span | null;
  /** The peers to show, or null to let the lab select and order them. */
  peers: readonly number[] | null;
  rows: number;
  fold: boolean;
  /** Width of the diagram in pixels. */
  width: number;
}

export interface LoaderListener {
  loaded(scene: Scene, of: SceneRequest): void;
  failed(sentence: string): void;
  busy(is: boolean): void;
}

export class SceneLoader {
  scene: Scene | null = null;
  private requested: SceneRequest | null = null;
  private latest: SceneRequest = { span: null, peers: null, rows: 40, fold: false, width: 600 };
  private timer: ReturnType<typeof setTimeout> | undefined;
  private inFlight: AbortController | null = null;

  constructor(
    private readonly run: string,
    private readonly kinds: () => readonly string[],
    private readonly listener: LoaderListener,
  ) {}

  /** Cancels the pending request. */
  dispose(): void {
    clearTimeout(this.timer);
    this.inFlight?.abort();
  }

  /** Requests data, unless the loaded data is already adequate and `force` is false. */
  request(wanted: SceneRequest, force = false): void {
    this.latest = wanted;
    if (!force && this.shows(wanted)) return;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => void this.load(wanted), this.scene ? DEBOUNCE_MS : 0);
  }

  /** Returns whether the loaded data covers the request at a sufficient resolution. */
  private shows(wanted: SceneRequest): boolean {
    const { scene, requested } = this;
    if (!scene || !requested || !sameRows(requested, wanted, scene)) return false;
    if (requested.span !== wanted.span) {
      if (!wanted.span) return false;
      const [from, to] = wanted.span;
      const covered = from >= scene.from - 1e-12 && to <= scene.to + 1e-12;
      if (!covered) return false;
    }
    return !scene.density || !wanted.span || isFine(scene, wanted.span, wanted.width);
  }

  private async load(wanted: SceneRequest): Promise<void> {
    this.inFlight?.abort();
    const flight = new AbortController();
    this.inFlight = flight;
    this.requested = wanted;
    this.latest = wanted;
    this.listener.busy(true);
    try {
      const answer = await trace.spacetime(this.run, this.queryOf(wanted), flight.signal);
      if (flight.signal.aborted) return;
      this.scene = sceneOf(answer, this.kinds());
      this.listener.loaded(this.scene, wanted);
      // The event count is now known, so a narrower request may fetch individual events.
      this.request(this.latest);
    } catch (error) {
      if (flight.signal.aborted) return;
      this.requested = null;
      this.listener.failed(sentenceOf(error));
    } finally {
      if (this.inFlight === flight) this.listener.busy(false);
    }
  }

  private queryOf({ span, peers, rows, fold, width }: SceneRequest): SpacetimeQuery {
    const query: SpacetimeQuery = {
      ...{ width: columnsFor(width, peers?.length ?? rows), rows, fold },
      ...{ limit: EVENTS_MAX, peers },
    };
    if (!span) return query;
    // Do not pad when hiding idle peers: the lab uses the requested range to decide which peers are idle.
    const [from, to] = fold ? span : this.padded(span);
    return { ...query, from, to };
  }

  /** Pads the range by half its length on each side, unless it would then have too many events. */
  private padded([from, to]: Span): Span {
    const half = (to - from) / 2;
    const wide: Span = [Math.max(0, from - half), to + half];
    const many = this.scene ? estimate(this.scene, wide) : null;
    return many === null || many > EVENTS_MAX * 0.8 ? [from, to] : wide;
  }
}

/** Maximum number of histogram values per response, which amounts to about 250 kB. */
const COUNTS_MAX = 80_000;

/** Returns the column count: one per pixel, capped to keep the response small. */
function columnsFor(width: number, rows: number): number {
  return Math.max(100, Math.min(2000, Math.round(width), Math.floor(COUNTS_MAX / rows)));
}

/** Returns whether the loaded scene already shows the requested peers. */
function sameRows(requested: SceneRequest, wanted: SceneRequest, scene: Scene): boolean {
  if (requested.fold !== wanted.fold || requested.rows !== wanted.rows) return false;
  if (wanted.peers === null) return requested.peers === null;
  return !wanted.fold && String(scene.peers) === String(wanted.peers);
}

/** Returns whether the loaded histograms are still needed and fine enough for this range. */
function isFine(scene: Scene, span: Span, width: number): boolean {
  // The loaded range is no wider than the visible one, so reloading cannot improve it.
  if (scene.to - scene.from <= (span[1] - span[0]) * 1.01) return true;
  const column = (scene.to - scene.from) / (scene.density?.columns ?? 1);
  const px = (column / (span[1] - span[0])) * width;
  return px <= COLUMN_PX_MAX && (estimate(scene, span) ?? 0) > EVENTS_MAX;
}

/** Estimates the event count of a range. Returns null if the range does not overlap the loaded data. */
export function estimate(scene: Scene, [from, to]: Span): number | null {
  const inside = Math.min(to, scene.to) - Math.max(from, scene.from);
  if (inside <= 0) return null;
  // Assume the same event rate outside the loaded range.
  const beyond = (to - from) / inside;
  if (!scene.density) {
    const count = scene.marks.filter((m) => m.event.t >= from && m.event.t <= to).length;
    return count * beyond;
  }
  const { columns, rows } = scene.density;
  const step = (scene.to - scene.from) / columns;
  const first = Math.max(0, Math.floor((from - scene.from) / step));
  const last = Math.min(columns, Math.ceil((to - scene.from) / step));
  let count = 0;
  for (const row of rows) for (let i = first; i < last; i++) count += row[i] ?? 0;
  return count * beyond;
}

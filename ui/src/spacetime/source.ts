// Loads the data for the visible range. Prefetches a margin so that panning does not wait, aborts obsolete requests,
// and keeps the old data until the new data arrives.

import { LabError } from "../api/client";
import { type SpacetimeQuery, trace } from "../api/history";
import type { Span } from "./geometry";
import { type Picture, pictureOf } from "./picture";

/** With more visible events than this, they are aggregated into counts. */
export const EVENTS_MAX = 4000;
/** Debounce delay for requests during panning and zooming. */
const ASK_AFTER_MS = 70;
/** Data is reloaded at a finer resolution once its columns are wider than this. */
const COLUMN_PX_MAX = 4;

export interface Wanted {
  /** Null means the whole run. */
  span: Span | null;
  /** Null lets the lab select and order the peers. */
  peers: readonly number[] | null;
  rows: number;
  fold: boolean;
  /** In pixels. */
  width: number;
}

export interface SourceListener {
  got(picture: Picture, of: Wanted): void;
  failed(sentence: string): void;
  busy(is: boolean): void;
}

export class Source {
  picture: Picture | null = null;
  private asked: Wanted | null = null;
  private latest: Wanted = { span: null, peers: null, rows: 40, fold: false, width: 600 };
  private timer: ReturnType<typeof setTimeout> | undefined;
  private flight: AbortController | null = null;

  constructor(
    private readonly run: string,
    private readonly kinds: () => readonly string[],
    private readonly listener: SourceListener,
  ) {}

  /** Cancels the pending request. */
  end(): void {
    clearTimeout(this.timer);
    this.flight?.abort();
  }

  /** Requests data, unless the loaded data is already adequate and `again` is false. */
  want(wanted: Wanted, again = false): void {
    this.latest = wanted;
    if (!again && this.shows(wanted)) return;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => void this.ask(wanted), this.picture ? ASK_AFTER_MS : 0);
  }

  /** Returns whether the loaded data covers the request at a sufficient resolution. */
  private shows(wanted: Wanted): boolean {
    const { picture, asked } = this;
    if (!picture || !asked || !sameRows(asked, wanted, picture)) return false;
    if (asked.span !== wanted.span) {
      if (!wanted.span) return false;
      const [from, to] = wanted.span;
      const covered = from >= picture.from - 1e-12 && to <= picture.to + 1e-12;
      if (!covered) return false;
    }
    return !picture.density || !wanted.span || isFine(picture, wanted.span, wanted.width);
  }

  private async ask(wanted: Wanted): Promise<void> {
    this.flight?.abort();
    const flight = new AbortController();
    this.flight = flight;
    this.asked = wanted;
    this.latest = wanted;
    this.listener.busy(true);
    try {
      const answer = await trace.spacetime(this.run, this.queryOf(wanted), flight.signal);
      if (flight.signal.aborted) return;
      this.picture = pictureOf(answer, this.kinds());
      this.listener.got(this.picture, wanted);
      // Now that the event count is known, a request without the margin might return individual events.
      this.want(this.latest);
    } catch (error) {
      if (flight.signal.aborted) return;
      this.asked = null;
      this.listener.failed(error instanceof LabError ? error.sentence : String(error));
    } finally {
      if (this.flight === flight) this.listener.busy(false);
    }
  }

  private queryOf({ span, peers, rows, fold, width }: Wanted): SpacetimeQuery {
    const query: SpacetimeQuery = {
      ...{ width: columnsFor(width, peers?.length ?? rows), rows, fold },
      ...{ limit: EVENTS_MAX, peers },
    };
    if (!span) return query;
    // The lab decides which peers are idle from the requested range, so it must equal the visible one.
    const [from, to] = fold ? span : this.padded(span);
    return { ...query, from, to };
  }

  /** Pads the range by half its length on each side, unless that would force aggregation. */
  private padded([from, to]: Span): Span {
    const half = (to - from) / 2;
    const wide: Span = [Math.max(0, from - half), to + half];
    const many = this.picture ? estimate(this.picture, wide) : null;
    return many === null || many > EVENTS_MAX * 0.8 ? [from, to] : wide;
  }
}

/** Maximum number of counts per response, which is about 250 kB. */
const COUNTS_MAX = 80_000;

/** Returns one column per pixel, limited to keep the response small. */
function columnsFor(width: number, rows: number): number {
  return Math.max(100, Math.min(2000, Math.round(width), Math.floor(COUNTS_MAX / rows)));
}

/** Returns whether the loaded data has the wanted rows. Rows that the lab selected may later be listed explicitly. */
function sameRows(asked: Wanted, wanted: Wanted, picture: Picture): boolean {
  if (asked.fold !== wanted.fold || asked.rows !== wanted.rows) return false;
  if (wanted.peers === null) return asked.peers === null;
  return !wanted.fold && String(picture.peers) === String(wanted.peers);
}

/** Returns whether aggregated data is adequate: its columns are narrow enough and aggregation is still needed. */
function isFine(picture: Picture, span: Span, width: number): boolean {
  // The loaded range is no wider than the visible one, so reloading cannot improve it.
  if (picture.to - picture.from <= (span[1] - span[0]) * 1.01) return true;
  const column = (picture.to - picture.from) / (picture.density?.columns ?? 1);
  const px = (column / (span[1] - span[0])) * width;
  return px <= COLUMN_PX_MAX && (estimate(picture, span) ?? 0) > EVENTS_MAX;
}

/** Estimates the number of events in a range from the loaded data. Returns null if they do not overlap. */
export function estimate(picture: Picture, [from, to]: Span): number | null {
  const inside = Math.min(to, picture.to) - Math.max(from, picture.from);
  if (inside <= 0) return null;
  // Assume the same event rate outside the loaded range.
  const beyond = (to - from) / inside;
  if (!picture.density) {
    const count = picture.marks.filter((m) => m.event.t >= from && m.event.t <= to).length;
    return count * beyond;
  }
  const { columns, rows } = picture.density;
  const step = (picture.to - picture.from) / columns;
  const first = Math.max(0, Math.floor((from - picture.from) / step));
  const last = Math.min(columns, Math.ceil((to - picture.from) / step));
  let count = 0;
  for (const row of rows) for (let i = first; i < last; i++) count += row[i] ?? 0;
  return count * beyond;
}

// Diagram geometry: converts times and rows to pixels and back, zooms, pans and computes axis ticks.

/** A range of run time, in seconds. */
export type Span = readonly [from: number, to: number];

/** Width of the column of peer labels. */
export const GUTTER_PX = 64;
/** Height of the time axis. */
export const AXIS_PX = 22;
/** Height of the fault labels below the time axis. */
export const LABELS_PX = 16;
/** Right margin after the end of the range. */
export const MARGIN_PX = 14;

/** Minimum and maximum row height. If the rows do not fit at the minimum, the diagram scrolls. */
export const ROW_PX_MIN = 10;
export const ROW_PX_MAX = 200;
/** The shortest range that can be displayed. */
export const SPAN_S_MIN = 2e-7;

/** The diagram's placement on its canvas, in CSS pixels. */
export interface Frame {
  span: Span;
  width: number;
  height: number;
  /** Height of a row. */
  row: number;
  /** Vertical scroll offset. */
  scroll: number;
}

export const top = AXIS_PX + LABELS_PX;

const inner = (frame: Frame) => Math.max(1, frame.width - GUTTER_PX - MARGIN_PX);

export function xOf(frame: Frame, t: number): number {
  const [from, to] = frame.span;
  return GUTTER_PX + ((t - from) / (to - from)) * inner(frame);
}

export function timeAt(frame: Frame, x: number): number {
  const [from, to] = frame.span;
  return from + ((x - GUTTER_PX) / inner(frame)) * (to - from);
}

export function secondsPerPixel(frame: Frame): number {
  return (frame.span[1] - frame.span[0]) / inner(frame);
}

export function yOf(frame: Frame, row: number): number {
  return top + (row + 0.5) * frame.row - frame.scroll;
}

/** Returns the row index at `y`. The result may be out of range. */
export function rowAt(frame: Frame, y: number): number {
  return Math.floor((y - top + frame.scroll) / frame.row);
}

/** Returns the row height that fits all rows, times the user's zoom, but at least `ROW_PX_MIN`. */
export function rowHeight(frame: Pick<Frame, "height">, rows: number, scale: number): number {
  const fit = (frame.height - top - 8) / Math.max(1, rows);
  return Math.max(ROW_PX_MIN, Math.min(ROW_PX_MAX, fit) * scale);
}

export function clampScroll(frame: Frame, rows: number): number {
  const most = rows * frame.row - (frame.height - top - 8);
  return Math.max(0, Math.min(frame.scroll, most));
}

/** Zooms around time `t`. The range stays within the run and is at least `SPAN_S_MIN` long. */
export function zoom(span: Span, t: number, factor: number, end: number): Span {
  const [from, to] = span;
  const wide = Math.min(Math.max(end, SPAN_S_MIN), Math.max(SPAN_S_MIN, (to - from) / factor));
  const share = (t - from) / (to - from);
  return inside([t - share * wide, t + (1 - share) * wide], end);
}

/** Shifts a range by `by` seconds, staying within the run. */
export function pan(span: Span, by: number, end: number): Span {
  return inside([span[0] + by, span[1] + by], end);
}

/** Moves a range into the run, keeping its length if it fits. */
export function inside(span: Span, end: number): Span {
  const wide = Math.min(span[1] - span[0], Math.max(end, SPAN_S_MIN));
  const from = Math.max(0, Math.min(span[0], end - wide));
  return [from, from + wide];
}

/** Returns a range of `wide` seconds centred on `t`. */
export function around(t: number, wide: number, end: number): Span {
  return inside([t - wide / 2, t + wide / 2], end);
}

/** Returns ticks at steps of 1, 2 or 5 times a power of ten, at least `apart` pixels apart. */
export function ticks(frame: Frame, apart = 90): { step: number; at: number[] } {
  const least = secondsPerPixel(frame) * apart;
  const power = 10 ** Math.floor(Math.log10(least));
  const step = [1, 2, 5, 10].map((m) => m * power).find((s) => s >= least) ?? 10 * power;
  const at: number[] = [];
  for (let n = Math.ceil(frame.span[0] / step - 1e-9); n * step <= frame.span[1]; n++)
    at.push(n * step);
  return { step, at };
}

const UNITS: [number, string][] = [
  [1, "s"],
  [1e-3, "ms"],
  [1e-6, "µs"],
  [1e-9, "ns"],
];

/** Formats a tick with enough digits to distinguish adjacent ticks, in one unit for the whole axis. */
export function tickText(t: number, step: number, longest: number): string {
  const [unit, name] = UNITS.find(([size]) => longest >= size * 0.9999) ?? [1e-9, "ns"];
  const digits = Math.max(0, Math.min(9, Math.ceil(-Math.log10(step / unit) - 1e-9)));
  return `${(t / unit).toFixed(digits)} ${name}`;
}

// Plot data, scales and CSV export.

import { type ScaleContinuousNumeric, scaleLinear, scaleLog } from "d3-scale";

/** One curve. A value of null is a gap. */
export interface Curve {
  id: string;
  name: string;
  values: readonly (number | null)[];
  color: string;
  /** A dash pattern, so that curves can be distinguished without colour. */
  dash?: string;
  /** Lower and upper bounds of a band around the values. */
  band?: readonly (readonly [number, number] | null)[];
  /** Individual measurements, drawn as dots: [x, value]. */
  dots?: readonly (readonly [number, number])[];
}

/** Curves that share their x values. */
export interface PlotData {
  title: string;
  unit: string;
  xName: string;
  xUnit: string;
  x: readonly number[];
  /** Labels for the x values, if the axis is categorical. */
  xNames?: readonly string[];
  curves: readonly Curve[];
  /** For each x value, what its measurements leave out, or "". */
  warnings?: readonly string[];
  /** Draws a step function: each value holds until the next x, as for a rate over an interval. */
  steps?: boolean;
  logX?: boolean;
  logY?: boolean;
}

/** The area inside the axes, in pixels. */
export interface Frame {
  left: number;
  top: number;
  width: number;
  height: number;
}

export type Scale = ScaleContinuousNumeric<number, number>;

/** Returns the minimum and maximum of the finite values, or null if there are none. */
export function extent(values: Iterable<number>): [number, number] | null {
  let low = Number.POSITIVE_INFINITY;
  let high = Number.NEGATIVE_INFINITY;
  for (const value of values) {
    if (!Number.isFinite(value)) continue;
    if (value < low) low = value;
    if (value > high) high = value;
  }
  return low <= high ? [low, high] : null;
}

function* heights(of: PlotData): Iterable<number> {
  for (const curve of of.curves) {
    for (const value of curve.values) if (value !== null) yield value;
    for (const pair of curve.band ?? []) if (pair) yield* pair;
    for (const [, value] of curve.dots ?? []) yield value;
  }
}

function scale(domain: [number, number], range: [number, number], log: boolean): Scale {
  // A logarithmic scale cannot include zero.
  if (log && domain[0] > 0) return scaleLog().domain(domain).range(range);
  const [low, high] = domain[0] === domain[1] ? [domain[0], domain[0] + 1] : domain;
  return scaleLinear().domain([low, high]).range(range);
}

/** Returns the x and y scales. The y axis includes zero unless it is logarithmic. */
export function scales(of: PlotData, frame: Frame): { x: Scale; y: Scale } {
  const across = extent(of.x) ?? [0, 1];
  const up = extent(heights(of)) ?? [0, 1];
  const low = of.logY ? up[0] : Math.min(0, up[0]);
  const x = scale(across, [frame.left, frame.left + frame.width], of.logX ?? false);
  const y = scale([low, up[1]], [frame.top + frame.height, frame.top], of.logY ?? false);
  return { x, y: y.nice(4) };
}

export function nearest(x: readonly number[], at: number): number {
  let low = 0;
  let high = x.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((x[middle] ?? 0) < at) low = middle + 1;
    else high = middle;
  }
  const before = x[low - 1];
  return before !== undefined && at - before < (x[low] ?? 0) - at ? low - 1 : low;
}

/** Returns the index of the last x value at or before `at`, for a step plot. */
export function column(x: readonly number[], at: number): number {
  const near = nearest(x, at);
  return near > 0 && (x[near] ?? 0) > at ? near - 1 : near;
}

/** Escapes a CSV field. Text that a spreadsheet would evaluate as a formula gets a leading apostrophe. */
function cell(raw: string): string {
  const text = /^\s*[=+\-@]/.test(raw) && !Number.isFinite(Number(raw)) ? `'${raw}` : raw;
  return /[",;\t\n\r]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Returns the plot as CSV (RFC 4180), with a row per x value, a column per curve and units in the header. */
export function csv(of: PlotData): string {
  const named = (name: string, unit: string) => cell(unit ? `${name} [${unit}]` : name);
  const head = [named(of.xName, of.xUnit)];
  for (const curve of of.curves) {
    head.push(named(curve.name, of.unit));
    if (curve.band)
      head.push(named(`${curve.name} low`, of.unit), named(`${curve.name} high`, of.unit));
  }
  if (of.warnings) head.push("warning");
  const rows = of.x.map((x, i) => {
    const row = [cell(of.xNames?.[i] ?? String(x))];
    for (const curve of of.curves) {
      row.push(String(curve.values[i] ?? ""));
      if (curve.band) row.push(...(curve.band[i] ?? ["", ""]).map(String));
    }
    if (of.warnings) row.push(cell(of.warnings[i] ?? ""));
    return row.join(",");
  });
  return `${[head.join(","), ...rows].join("\r\n")}\r\n`;
}

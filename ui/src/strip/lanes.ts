// SVG paths for the charts behind the timeline: messages, and targets met or peers finished.

/** Width in viewBox units, which are stretched to the available space. */
export const WIDE = 600;

/** Returns an SVG path with one bar per value, scaled so that `most` has height `high`. */
export function columns(values: readonly number[], most: number, high: number): string {
  const wide = WIDE / Math.max(1, values.length);
  let path = "";
  for (let i = 0; i < values.length; i++) {
    const value = values[i] ?? 0;
    if (value <= 0 || most <= 0) continue;
    // Keep even a single message visible.
    const tall = Math.max(1, (value / most) * high);
    path += `M${fixed(i * wide)} ${high}v${fixed(-tall)}h${fixed(wide)}v${fixed(tall)}z`;
  }
  return path;
}

/** Returns an SVG path for the area under a step function with one step per value. */
export function area(values: readonly number[], most: number, high: number): string {
  if (values.length === 0 || most <= 0) return "";
  const wide = WIDE / values.length;
  let path = `M0 ${high}`;
  values.forEach((value, i) => {
    const y = high - Math.min(1, value / most) * (high - 1);
    path += `L${fixed(i * wide)} ${fixed(y)}H${fixed((i + 1) * wide)}`;
  });
  return `${path}V${high}Z`;
}

function fixed(value: number): string {
  return value.toFixed(2).replace(/\.?0+$/, "");
}

/** Returns round tick times that are at least `room` pixels apart on an axis of `wide` pixels. */
export function ticks(end: number, wide: number, room = 90): number[] {
  if (!(end > 0) || wide <= 0) return [];
  const least = (end * room) / wide;
  const power = 10 ** Math.floor(Math.log10(least));
  const each = [1, 2, 5, 10].map((n) => n * power).find((n) => n >= least - 1e-12) ?? least;
  const out: number[] = [];
  for (let i = 0; i * each <= end * (1 + 1e-9) && i < 1000; i++) out.push(i * each);
  return out;
}

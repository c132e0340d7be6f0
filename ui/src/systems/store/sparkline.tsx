// Sparkline of one of a replica's rates. All replicas share the same scale.

import { rate } from "../../text/format";
import type { Counter, RateSample } from "./model";

const WIDTH = 120;
const HEIGHT = 26;
/** Padding that keeps the line from being clipped at the edges. */
const MARGIN = 1.5;
/** Samples further apart than this are not joined, because polling was paused between them. */
const GAP_MS = 8000;

interface Props {
  samples: readonly RateSample[];
  of: Counter;
  /** The time at the right edge. */
  now: number;
  /** The duration shown. */
  span: number;
  /** The rate at the top edge. */
  most: number;
}

export function Sparkline({ samples, of, now, span, most }: Props) {
  const parts = pathsOf(samples, of, now, span, most);
  return (
    <svg
      class="spark"
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <title>Scale maximum: {rate(most)}</title>
      {parts.map(({ line, area }) => (
        <g key={line}>
          <path class="spark-area" d={area} />
          <path class="spark-line" d={line} />
        </g>
      ))}
    </svg>
  );
}

/** Returns the line and its area as SVG paths, split wherever data is missing. */
export function pathsOf(
  samples: readonly RateSample[],
  of: Counter,
  now: number,
  span: number,
  most: number,
): { line: string; area: string }[] {
  const pieces: [number, number][][] = [[]];
  let before = Number.NEGATIVE_INFINITY;
  for (const { at, rates } of samples) {
    const value = rates[of];
    if (value === null || at - before > GAP_MS) pieces.push([]);
    if (value !== null) pieces.at(-1)?.push([xOf(at, now, span), yOf(value, most)]);
    before = at;
  }
  return pieces
    .filter((piece) => piece.length > 0)
    .map((piece) => {
      const [first, last] = [piece[0]?.[0] ?? 0, piece.at(-1)?.[0] ?? 0];
      // Draw a single sample as a short stroke.
      const from = piece.length === 1 ? first - 1 : first;
      const points = piece.map(([x, y]) => `L${round(x)} ${round(y)}`).join("");
      const line = `M${round(from)} ${round(piece[0]?.[1] ?? 0)}${points}`;
      return { line, area: `${line}L${round(last)} ${HEIGHT}L${round(from)} ${HEIGHT}Z` };
    });
}

function xOf(at: number, now: number, span: number): number {
  return WIDTH * (1 - (now - at) / span);
}

function yOf(value: number, most: number): number {
  const share = most > 0 ? Math.min(1, value / most) : 0;
  return HEIGHT - MARGIN - share * (HEIGHT - 2 * MARGIN);
}

const round = (value: number) => Number(value.toFixed(2));

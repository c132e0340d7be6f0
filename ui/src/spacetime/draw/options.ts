// The diagram's drawing options: colours, filters and highlights.

import { kindColor, type Palette, readPalette } from "../../graph/colors";
import type { Cones } from "../cones";
import type { Landmarks } from "../landmarks";

/** The UI palette plus the causal cones' colours, a colour-blind-safe blue and orange. */
export interface Theme extends Palette {
  violation: string;
  past: string;
  future: string;
}

export function readTheme(dark: boolean): Theme {
  const style = getComputedStyle(document.documentElement);
  return {
    ...readPalette(dark),
    violation: style.getPropertyValue("--violation").trim(),
    past: dark ? "#58b7e0" : "#0072b2",
    future: dark ? "#f0a23c" : "#d98200",
  };
}

export interface DrawOptions {
  theme: Theme;
  /** The hidden message kinds. */
  hidden: ReadonlySet<number>;
  /** The cones of the selected or hovered event. */
  cones: Cones | null;
  landmarks: Landmarks;
  label: (peer: number) => string;
  /** Puts hosts' names into the text of a fault or a violation. */
  withNames?: (text: string) => string;
  /** Returns the index of a message kind. */
  kindOf: (name: string) => number;
  /** Returns the palette index of a message kind. */
  slotOf?: (kind: number) => number | undefined;
  /** The peers whose rows the user has chosen explicitly. */
  pinned: ReadonlySet<number>;
  /** The ends of the selected link. */
  link: readonly [number, number] | null;
  /** The selected peer. */
  peer: number | null;
}

/** Returns the colour of a message kind, which is the same in every view. */
export function arrowColor(options: DrawOptions, kind: number): string {
  return kindColor(options.slotOf?.(kind) ?? kind, options.theme.dark);
}

/** Adds an alpha channel to a #rrggbb colour. */
export function faded(color: string, alpha: number): string {
  const digits = Math.round(Math.max(0, Math.min(1, alpha)) * 255)
    .toString(16)
    .padStart(2, "0");
  return color.length === 7 ? color + digits : color;
}

export const SMALL_FONT = "11px system-ui, -apple-system, 'Segoe UI', 'Noto Sans', sans-serif";
export const LABEL_FONT = "12px system-ui, -apple-system, 'Segoe UI', 'Noto Sans', sans-serif";

/** Truncates text to a width with an ellipsis. Returns "" if fewer than two characters fit. */
export function truncate(g: CanvasRenderingContext2D, text: string, width: number): string {
  if (width < 18) return "";
  if (g.measureText(text).width <= width) return text;
  let [low, high] = [0, text.length];
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (g.measureText(`${text.slice(0, middle)}…`).width <= width) low = middle;
    else high = middle - 1;
  }
  return low < 2 ? "" : `${text.slice(0, low).trimEnd()}…`;
}

// Partition backgrounds: a tinted circle under each peer shows its side of the active partition.

import { kindColor, mix, type Palette } from "../colors";

/** Strength of the tint, mixed into the background colour. */
const TINT = 0.17;

export function sideColor(side: number, palette: Palette): string {
  return mix(palette.paper, kindColor(side % 7, palette.dark), TINT);
}

export const backgroundRadius = (radius: number) => Math.max(radius + 3, radius * 2.1);

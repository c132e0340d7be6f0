// The colour, dash pattern and letter that identify a run in every plot of a comparison.

import { kindColor } from "../graph/colors";

const DASHES = ["", "7 3", "2 3", "8 3 2 3", "4 2", "1 3", "10 4", "5 2 1 2"];

/** Maximum number of runs in a comparison. The lab enforces the same limit. */
export const RUNS_MAX = 8;

export function runColor(index: number, dark: boolean): string {
  return kindColor(index, dark);
}

/** Returns a run's dash pattern. The first run gets a solid line. */
export function runDash(index: number): string | undefined {
  return DASHES[index % DASHES.length] || undefined;
}

export function runLetter(index: number): string {
  return String.fromCharCode(65 + index);
}

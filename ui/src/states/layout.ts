// Types and dimensions of a laid-out statechart.

import type { Chart } from "../api/trace";

/** Size of a leaf state's box, in pixels. */
export const STATE_WIDTH = 168;
export const STATE_HEIGHT = 74;
/** Height of a composite state's header, which holds its name and count. */
export const HEADER = 28;

/** The name of the initial pseudostate. */
export const INITIAL = "\u0000initial";

export interface Box {
  name: string;
  x: number;
  y: number;
  width: number;
  height: number;
  /** Whether it is a composite state. */
  parent: boolean;
  depth: number;
}

export interface Path {
  from: string;
  to: string;
  points: [number, number][];
  label: [number, number];
}

export interface Layout {
  width: number;
  height: number;
  boxes: Box[];
  paths: Path[];
}

/** All transitions from one state to another, drawn as one arrow. */
export interface ChartArrow {
  from: string;
  to: string;
  count: number;
  triggers: string[];
  words: string;
}

/** Merges the transitions between each pair of states into one arrow. */
export function arrowsOf(chart: Chart): ChartArrow[] {
  const arrows = new Map<string, ChartArrow>();
  for (const { from, to, count, triggers } of chart.transitions) {
    if (from === null || to === null) continue;
    const key = `${from} ${to}`;
    const arrow = arrows.get(key) ?? { from, to, count: 0, triggers: [], words: "" };
    arrows.set(key, arrow);
    arrow.count += count;
    for (const [name] of triggers)
      if (name && !arrow.triggers.includes(name)) arrow.triggers.push(name);
  }
  for (const arrow of arrows.values()) {
    const [first, second] = arrow.triggers;
    const more = arrow.triggers.length > 2 ? ", …" : "";
    const what = first ? `${first}${second ? `, ${second}` : ""}${more} ` : "";
    arrow.words = `${what}× ${arrow.count.toLocaleString("en-US")}`;
  }
  return [...arrows.values()];
}

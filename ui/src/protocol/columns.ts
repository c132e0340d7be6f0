// Lays out logs side by side. An index range in which each log repeats one value collapses into a single column, so the
// point of divergence stays visible however long the logs grow.

import type { Log } from "../model/published";

/** A range of equal log entries longer than this is collapsed into a single column. */
const SINGLE_MAX = 3;
/** Maximum number of columns. The oldest are dropped. */
const COLUMNS_MAX = 120;

export interface Column {
  first: number;
  last: number;
  /** The text of each log's entry in this column, or undefined if that log has no entry here. */
  texts: (string | undefined)[];
  /** Whether any two logs differ in this column. */
  diverges: boolean;
}

export function lastIndex({ first, runs }: Log): number {
  return runs.reduce((index, run) => index + run.count, first - 1);
}

function textAt({ first, runs }: Log, index: number): string | undefined {
  let end = first;
  for (const { count, text } of index < first ? [] : runs) {
    end += count;
    if (index < end) return text;
  }
  return undefined;
}

export function columnsOf(logs: readonly Log[]): Column[] {
  const bounds = new Set<number>();
  for (const log of logs) {
    let index = log.first;
    for (const { count } of log.runs) {
      bounds.add(index);
      index += count;
      bounds.add(index);
    }
    if (log.committed >= log.first && log.committed < index) bounds.add(log.committed + 1);
  }
  const sorted = [...bounds].sort((a, b) => a - b).slice(-COLUMNS_MAX);
  const stretches = sorted.slice(1).map((end, i) => [sorted[i] ?? 0, end - 1] as const);
  const columns = stretches.flatMap(([first, last]) => {
    const texts = logs.map((log) => textAt(log, first));
    const diverges = new Set(texts.filter((text) => text !== undefined)).size > 1;
    if (last - first >= SINGLE_MAX) return [{ first, last, texts, diverges }];
    return Array.from({ length: last - first + 1 }, (_, i) => {
      return { first: first + i, last: first + i, texts, diverges };
    });
  });
  return columns.slice(-COLUMNS_MAX);
}

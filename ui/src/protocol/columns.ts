// Lays out logs side by side. A stretch in which no log changes becomes one column, so the point where they diverge
// stays visible however long they grow.

import type { Log } from "../model/published";

/** A stretch of up to this many entries gets a column for each. */
const SINGLE_MAX = 3;
/** Only the last columns are shown. */
const COLUMNS_MAX = 120;

export interface Column {
  first: number;
  last: number;
  /** For each log: the text of its entries here, if it has any. */
  texts: (string | undefined)[];
  /** Whether two logs have different entries here. */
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

// The latest value of each gauge that peers report, as of the cursor.

import type { GaugeRow } from "../api/types";

const NONE: ReadonlyMap<string, number> = new Map();

export class Gauges {
  /** Number of gauge values that the lab dropped because there were too many. */
  leftOut = 0;
  private readonly values = new Map<number, Map<string, number>>();
  /** The gauges that each peer has ever reported. Keeps the peer listed after a rewind. */
  private readonly ever = new Map<number, Set<string>>();

  /** Applies changed gauge values. Null removes a value, which happens when its peer restarts. */
  apply(rows: readonly GaugeRow[], names: readonly string[]): void {
    for (const [peer, index, value] of rows) {
      const name = names[index];
      if (name === undefined) continue;
      if (value === null) this.values.get(peer)?.delete(name);
      else entry(this.values, peer, () => new Map<string, number>()).set(name, value);
      entry(this.ever, peer, () => new Set<string>()).add(name);
    }
  }

  /** Clears the values before a seek, after which the lab resends all of them. */
  clear(): void {
    this.values.clear();
    this.leftOut = 0;
  }

  /** Returns all gauge values in the row format of the lab's frames. */
  toRows(names: readonly string[]): GaugeRow[] {
    const rows = [...this.values].map(([peer, values]) =>
      [...values].map(([name, value]): GaugeRow => [peer, names.indexOf(name), value]),
    );
    return rows.flat();
  }

  /** Returns a peer's latest values by name. */
  of(peer: number): ReadonlyMap<string, number> {
    return this.values.get(peer) ?? NONE;
  }

  /** Returns the peers that have ever reported a gauge, in ascending order, with the gauge names. */
  sources(): [peer: number, names: ReadonlySet<string>][] {
    return [...this.ever].sort(([a], [b]) => a - b);
  }
}

function entry<V>(map: Map<number, V>, key: number, make: () => V): V {
  const known = map.get(key);
  if (known !== undefined) return known;
  const fresh = make();
  map.set(key, fresh);
  return fresh;
}

// The neighbors that peers report, by relation, and the ranges of the key ring that they own.

import type { Frame, RangeRow, RelatedTotal } from "../api/types";

const NO_PEERS: readonly number[] = [];
const NO_RANGES: readonly Range[] = [];

/** A ring range as [from, to]. Positions run from 0 to 1, clockwise from the top. */
export type Range = RangeRow[1][number];

/** The neighbor relations as of the cursor. */
export class Relations {
  /** Relation names by index, in order of first appearance. */
  names: string[] = [];
  /** Per relation: the number of peers with neighbors, and the total number of neighbors. */
  totals: readonly RelatedTotal[] = [];
  /** Number of neighbor links received. For large runs, the lab sends only some of them. */
  links = 0;
  private readonly known = new Map<number, Map<number, readonly number[]>>();
  private readonly ranges = new Map<number, readonly Range[]>();

  apply(frame: Frame): void {
    if (frame.dict?.relations) this.names = frame.dict.relations;
    this.totals = frame.related_totals ?? this.totals;
    for (const [peer, name, others] of frame.related ?? []) {
      const known = this.known.get(peer) ?? new Map<number, readonly number[]>();
      this.known.set(peer, known);
      this.links += others.length - (known.get(name)?.length ?? 0);
      known.set(name, others);
    }
    for (const [peer, ranges] of frame.ranges ?? []) this.ranges.set(peer, ranges);
  }

  /** Clears the state before a seek, after which the lab resends all of it. */
  clear(names: string[]): void {
    this.names = names;
    this.totals = [];
    this.links = 0;
    this.known.clear();
    this.ranges.clear();
  }

  /** Returns a peer's neighbors in a relation, the most important first. */
  of(peer: number, name: number): readonly number[] {
    return this.known.get(peer)?.get(name) ?? NO_PEERS;
  }

  /** Calls `found` once per relation, with the peer's neighbors in that relation. */
  each(peer: number, found: (name: number, others: readonly number[]) => void): void {
    for (const [name, others] of this.known.get(peer) ?? []) found(name, others);
  }

  peers(): Iterable<number> {
    return this.known.keys();
  }

  /** Returns the index of a relation, or -1. */
  named(name: string): number {
    return this.names.indexOf(name);
  }

  rangesOf(peer: number): readonly Range[] {
    return this.ranges.get(peer) ?? NO_RANGES;
  }

  /** Returns the whole state in the format of the lab's frames. */
  toFrame(): Pick<Frame, "related" | "related_totals" | "ranges"> {
    const related = [...this.known].flatMap(([peer, known]) =>
      [...known].map(([name, others]): [number, number, number[]] => [peer, name, [...others]]),
    );
    const ranges = [...this.ranges].map(([peer, ranges]): RangeRow => [peer, [...ranges]]);
    return { related, related_totals: [...this.totals], ranges };
  }
}

// Animates discs to their positions in a new layout, so that the user can follow them.

const DURATION_MS = 150;
/** Maximum number of discs to animate. More would be slow to render and hard to follow. */
const DISCS_MAX = 3000;

export class LayoutTransition {
  private constructor(
    private readonly from: Float32Array,
    private readonly start: number,
  ) {}

  /** Starts a transition from the given positions. Returns null if there are too many discs. */
  static from(coords: Float32Array, now: number): LayoutTransition | null {
    return coords.length / 2 > DISCS_MAX ? null : new LayoutTransition(coords.slice(), now);
  }

  isOver(now: number): boolean {
    return now - this.start >= DURATION_MS;
  }

  /** Returns the positions interpolated toward `to`, with cubic ease-out. */
  at(to: Float32Array, now: number): Float32Array {
    const share = Math.min(1, Math.max(0, (now - this.start) / DURATION_MS));
    const eased = 1 - (1 - share) ** 3;
    if (to.length !== this.from.length) return to;
    return to.map((end, i) => {
      const begin = this.from[i] ?? end;
      return begin + (end - begin) * eased;
    });
  }
}

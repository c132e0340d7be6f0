// Adapts the number of links per frame to the measured rendering time.

const LINKS_MIN = 400;
const LINKS_MAX = 60_000;
/** Maximum number of links drawn between groups. A few suffice to show the traffic pattern. */
const GROUP_LINKS_MAX = 800;

export class LinkBudget {
  private max = 2000;

  /** `paint_ms` is the target rendering time per frame. */
  constructor(private readonly paint_ms: number) {}

  /** Returns the number of links to draw in the next frame. */
  links(aggregated: boolean): number {
    return aggregated ? Math.min(GROUP_LINKS_MAX, this.max) : this.max;
  }

  record(ms: number): void {
    const factor = ms > this.paint_ms * 1.5 ? 0.75 : ms < this.paint_ms / 2 ? 1.15 : 1;
    this.max = Math.min(LINKS_MAX, Math.max(LINKS_MIN, Math.round(this.max * factor)));
  }
}

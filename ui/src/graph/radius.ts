// Disc sizes and caption visibility, on which the main thread and the render worker must agree.

const RADIUS_MIN = 1.6;
export const RADIUS_MAX = 17;
/** Disc radius, as a fraction of the spacing between discs. */
const SHARE = 0.3;
/** Cell size, as a fraction of the grid spacing. */
export const CELL_SHARE = 0.9;

export function radiusFor(spacing_px: number): number {
  return Math.min(RADIUS_MAX, Math.max(RADIUS_MIN, spacing_px * SHARE));
}

/** Maximum number of discs for which captions are shown without zooming in. */
const CAPTIONS_MAX = 60;
/** Minimum graph width for captions, in pixels. In a narrower graph they would crowd out the discs. */
const CAPTIONS_WIDTH_MIN = 460;
/** Number of discs above which captions require a wider graph. */
const FEW = 12;

/** Returns whether captions are shown without zooming in. */
export function captioned(discs: number, width: number): boolean {
  return discs <= CAPTIONS_MAX && width >= CAPTIONS_WIDTH_MIN + (discs > FEW ? 100 : 0);
}

/** Minimum radius in pixels for a number to fit inside a disc. */
export const NUMBER_RADIUS = 9;

// Playback speeds, in seconds of run time per wall-clock second.

export const SPEEDS = [0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 100, 300, 1000] as const;

/** The intended wall-clock duration, in seconds, of playing back a whole run. */
const WHOLE_S = 12;

/** Returns the speed at which a run of this length plays in about `WHOLE_S` seconds. */
export function speedFor(seconds: number): number {
  const ideal = Math.log(Math.max(seconds, 1e-6) / WHOLE_S);
  let best: number = SPEEDS[0];
  for (const speed of SPEEDS)
    if (Math.abs(Math.log(speed) - ideal) < Math.abs(Math.log(best) - ideal)) best = speed;
  return best;
}

/** Returns the speed that is `by` steps faster, clamped to the available range. */
export function shifted(speed: number, by: number): number {
  const at = SPEEDS.findIndex((known) => known >= speed);
  const to = Math.max(0, Math.min(SPEEDS.length - 1, (at < 0 ? SPEEDS.length - 1 : at) + by));
  return SPEEDS[to] ?? speed;
}

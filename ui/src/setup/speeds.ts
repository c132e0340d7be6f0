// The simulation speeds that a run can be started with.

/** The speed options, as pairs of API value and label. */
export const SPEEDS: readonly [string, string][] = [
  ["0.01", "100× slower"],
  ["0.1", "10× slower"],
  ["1", "real time"],
  ["10", "10× faster"],
  ["max", "fastest"],
];

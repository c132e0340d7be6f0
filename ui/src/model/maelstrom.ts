// Recognizes recorded Maelstrom tests.

/** Returns whether a run is a Maelstrom test, whose peer count includes clients and services. */
export function isMaelstrom({ mode, experiment }: { mode: string; experiment: string }): boolean {
  return mode === "reporter" && experiment.startsWith("maelstrom-");
}

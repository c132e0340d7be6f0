// Recognizes recorded Maelstrom tests.

/** Detects a Maelstrom test. Its title counts nodes, as peers include clients and services. */
export function isMaelstrom({ mode, experiment }: { mode: string; experiment: string }): boolean {
  return mode === "reporter" && experiment.startsWith("maelstrom-");
}

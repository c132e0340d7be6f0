// Recognizes recorded Maelstrom tests.

/** A Maelstrom test's peers include clients and services, so its title counts the nodes instead. */
export function isMaelstrom({ mode, experiment }: { mode: string; experiment: string }): boolean {
  return mode === "reporter" && experiment.startsWith("maelstrom-");
}

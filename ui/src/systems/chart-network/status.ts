// Identifies runs that record a statechart network, and reports their connection problems, such as
// an unreachable broker or a wrong key.

import type { LogLine } from "../../api/types";
import { isGap } from "../../model/log-buffer";
import type { RunModel } from "../../model/run";

/** Returns whether a run records a statechart network. Its communities are charts, and its peers have names. */
export function isNetwork({ mode, experiment }: { mode: string; experiment: string }): boolean {
  return mode === "reporter" && experiment === "snoop";
}

/** Returns the communities that get their own graph. A statechart network has a single graph. */
export function graphedCommunities({
  run,
  communities,
}: Pick<RunModel, "run" | "communities">): string[] {
  return isNetwork(run) ? [] : communities;
}

/**
 * Returns the statechart network's current connection problem, if any. Rejected messages count as a
 * problem only until the first peer joins.
 */
export function networkProblem(model: RunModel): string | null {
  if (!isNetwork(model.run)) return null;
  const last = (...names: string[]) =>
    model.logBuffer.entries.findLast(
      (entry): entry is LogLine =>
        !isGap(entry) && entry.peer === 0 && entry.kind === "note" && names.includes(entry.name),
    );
  const lastStatus = last("away", "here");
  if (lastStatus?.name === "away") return lastStatus.text;
  return (model.size === 0 && last("refused")?.text) || null;
}

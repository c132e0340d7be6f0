// Decides which views are available for a run.

import type { RunModel } from "../model/run";
import { hasReplicas } from "../systems/replicas/model";
import type { View } from "./route";

/** The failure view needs a failed run and the replicas view needs replica gauges. The others are always available. */
export function isOffered(view: View, of: RunModel | null): boolean {
  if (view === "failure") {
    const run = of?.present;
    return !!run?.violations?.length || run?.outcome === "time-limit" || run?.outcome === "failed";
  }
  return view !== "replicas" || (of !== null && hasReplicas(of.gauges));
}

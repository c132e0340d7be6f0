// Decides which views are available for a run.

import type { RunModel } from "../model/run";
import { hasReplicas } from "../systems/replicas/model";
import type { View } from "./route";

/** The failure view needs a violation and the replicas view needs replica gauges. The others are always available. */
export function isOffered(view: View, of: RunModel | null): boolean {
  if (view === "failure") return (of?.present.violations?.length ?? 0) > 0;
  return view !== "replicas" || (of !== null && hasReplicas(of.gauges));
}

// Decides which views are available for a run.

import { hasHosts } from "../model/hosts";
import type { RunModel } from "../model/run";
import { isNetwork } from "../systems/chart-network/status";
import { hasReplicas } from "../systems/replicas/model";
import type { View } from "./route";
import { timeline } from "./timeline";

/** Returns whether a view applies to a run. */
export function isOffered(view: View, of: RunModel | null): boolean {
  if (view === "failure") {
    const run = of?.present;
    return !!run?.violations?.length || run?.outcome === "time-limit" || run?.outcome === "failed";
  }
  if (view === "states")
    return of !== null && (isNetwork(of.run) || timeline.value?.has_states === true);
  if (view === "hosts") return of !== null && hasHosts(of);
  return view !== "replicas" || (of !== null && hasReplicas(of.gauges));
}

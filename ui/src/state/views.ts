// Decides which views are available for a run.

import { hasHosts } from "../model/hosts";
import type { RunModel } from "../model/run";
import { hasReplicas } from "../systems/replicas/model";
import type { View } from "./route";

/** Returns whether a view applies to a run. Only "failure", "hosts" and "replicas" are conditional. */
export function isOffered(view: View, of: RunModel | null): boolean {
  if (view === "failure") {
    const run = of?.present;
    return !!run?.violations?.length || run?.outcome === "time-limit" || run?.outcome === "failed";
  }
  if (view === "hosts") return of !== null && hasHosts(of);
  return view !== "replicas" || (of !== null && hasReplicas(of.gauges));
}

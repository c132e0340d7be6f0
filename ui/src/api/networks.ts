// API for joining a network of remote statecharts, whose events are recorded as a run.

import { ask, post } from "./client";

/** What to subscribe to: transitions ("trace"), every event offered to a state ("spy"), or both. */
export type Hears = "trace" | "spy" | "both";

export interface Wanted {
  /** A broker URL, or the join address that a program prints. */
  place: string;
  hears: Hears;
  key: string;
}

/** Joins a network and returns the id of the new run. */
export const joinNetwork = (wanted: Wanted) =>
  ask<{ run: string }>("/api/networks", post(wanted)).then((a) => a.run);

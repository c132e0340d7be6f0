// API for joining a network of remote statecharts, whose events are recorded as a run.

import { post, request } from "../../api/client";

/** What to subscribe to: transitions ("trace"), every event offered to a state ("spy"), or both. */
export type Subscription = "trace" | "spy" | "both";

export interface JoinRequest {
  /** A broker URL, or the join address that a statechart program prints. */
  place: string;
  hears: Subscription;
  key: string;
}

/** Joins a network and returns the id of the new run. */
export const joinNetwork = (target: JoinRequest) =>
  request<{ run: string }>("/api/networks", post(target)).then((a) => a.run);

// API for running stores: replica status and control.

import { post, request } from "../../api/client";
import type { StatusReply } from "../services/api";

export type Availability = "online" | "offline" | "overloaded" | "isolated";

/** A replica's position in one update stream: the number of updates received and executed. */
export interface StreamStatus {
  /** The originating replica. Null for forced updates, or for a replica that the store no longer lists. */
  replica: number | null;
  forced: boolean;
  incarnation: number;
  held: number;
  executed: number;
}

/** A replica's status. The other fields are meaningless unless `reached` is set. */
export interface ReplicaStatus {
  replica: number;
  reached: boolean;
  /** True for a member, false for a spare, null if no replica could be queried. */
  member: boolean | null;
  /** Whether the replica rejects calls because it is not a member or has no state. */
  fenced: boolean;
  /** Whether the replica rejects calls because it may have been evicted. */
  out_of_touch: boolean;
  /** Whether the replica is briefly rejecting calls during a global barrier. */
  stopped: boolean;
  /** Response time. */
  after_ms: number | null;
  service: Availability | null;
  lines: StreamStatus[];
  log: number;
  sessions: number;
  waiting: number;
  gossip_sent: number;
  gossip_received: number;
  executed: number;
  queries: number;
  primary: number | null;
}

const storeUrl = (address: string) => `/api/stores/${encodeURIComponent(address)}`;

export const stores = {
  status: async (address: string, signal: AbortSignal): Promise<StatusReply<ReplicaStatus[]>> => {
    const answer = await request<StatusReply<{ replicas: ReplicaStatus[] }>>(storeUrl(address), {
      signal,
    });
    return { ...answer, told: answer.told?.replicas ?? null };
  },
  switch: (address: string, replica: number, service: Availability) =>
    request<ReplicaStatus>(`${storeUrl(address)}/replicas/${replica}/service`, {
      ...post({ service }),
      method: "PUT",
    }),
  gossip: (address: string, replica: number) =>
    request<ReplicaStatus>(`${storeUrl(address)}/replicas/${replica}/gossip`, post({})),
};

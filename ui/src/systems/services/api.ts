// API for the local services (stores and trackers) known to the lab.

import { post, request } from "../../api/client";

export type ServiceKind = "store" | "tracker";

export interface ServiceInfo {
  kind: ServiceKind;
  /** The service's first listening address, as host:port. */
  address: string;
  addresses: string[];
  /** The process id, or null for a manually added service, as are `folder` and `about`. */
  pid: number | null;
  folder: string | null;
  about: string | null;
}

/** A service's current status, or the reason why it is unreachable. */
export interface StatusReply<Report> {
  address: string;
  answers: boolean;
  why: string | null;
  told: Report | null;
}

const serviceUrl = (address: string) => `/api/services/${encodeURIComponent(address)}`;

export const services = {
  list: () => request<{ services: ServiceInfo[] }>("/api/services").then((a) => a.services),
  watch: (kind: ServiceKind, address: string) =>
    request<{ address: string }>("/api/services", post({ kind, address })).then((a) => a.address),
  forget: (address: string) => request<unknown>(serviceUrl(address), { method: "DELETE" }),
};

// The lab's list of services (stores and trackers) on this machine.

import { signal } from "@preact/signals";
import { services as api, type ServiceInfo } from "./api";

const EVERY_MS = 3000;

/** Discovered services first, then manually added ones. Null until loaded. */
export const services = signal<ServiceInfo[] | null>(null);

export async function loadServices(): Promise<void> {
  try {
    services.value = await api.list();
  } catch {
    // Keep the previous data on failure; the run list reports connection errors.
  }
}

/** Polls the list while the page is visible. */
export function pollServices(): void {
  const poll = async () => {
    if (!document.hidden) await loadServices();
    setTimeout(() => void poll(), EVERY_MS);
  };
  void poll();
}

/** Returns a service's display name: its data directory's name, or else its address. */
export function serviceName({ folder, address }: ServiceInfo): string {
  return folder?.split("/").filter(Boolean).pop() ?? address;
}

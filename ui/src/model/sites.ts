// Reads the network's sites from a run's plan: regions, or the sites of a latency matrix.

import type { Span } from "../api/faults";

/** Maximum number of sites. A larger graph would be unreadable and take over a second to lay out. */
const SITES_MAX = 400;

/** The sites of a network. Peer p is at site (p - 1) % number of sites. */
export interface Sites {
  names: string[];
  /** Row-major matrix of one-way latencies, in seconds. */
  latency: Float64Array;
}

interface Regions {
  names: string[];
  latency: Span[];
}

interface Matrix {
  sites: number;
  round_trip_us: number[];
}

interface Latency {
  regions?: Regions;
  matrix?: Matrix;
  sites?: { names: string[]; matrix: Matrix };
}

const seconds = (span: Span) => span.secs + span.nanos / 1e9;

/** Returns the sites of a plan, or null if its network has none or too many. */
export function sitesOf(plan: unknown): Sites | null {
  const latency = (plan as { network?: { latency?: Latency } } | null)?.network?.latency;
  if (latency?.regions) {
    const { names, latency: spans } = latency.regions;
    return { names, latency: Float64Array.from(spans, seconds) };
  }
  const matrix = latency?.matrix ?? latency?.sites?.matrix;
  if (!matrix || matrix.sites > SITES_MAX) return null;
  const { sites, round_trip_us } = matrix;
  return {
    names: Array.from({ length: sites }, (_, i) => latency?.sites?.names[i] ?? `Site ${i + 1}`),
    latency: Float64Array.from(round_trip_us, (us) => us / 2e6),
  };
}

export function siteOf(sites: Sites, peer: number): number {
  return (peer - 1) % sites.names.length;
}

const cached = new WeakMap<object, Sites | null>();

/** Returns the name of a peer's site, or an empty string if the network has no sites. */
export function siteName(plan: unknown, peer: number): string {
  if (typeof plan !== "object" || plan === null) return "";
  if (!cached.has(plan)) cached.set(plan, sitesOf(plan));
  const sites = cached.get(plan);
  return sites?.names[siteOf(sites, peer)] ?? "";
}

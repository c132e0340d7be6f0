// Parses the fault injection forms into faults or validation errors.

import type { Conditions, Fault, Peers } from "../api/faults";
import { parseDuration, spanOf } from "../text/faults";

export type Parsed = { faults: Fault[] } | { problem: string };

const SPAN_HINT = "a number with a unit, for example 50ms or 1.5s";

/** Parses a processing delay per message or timer. */
export function parseSlowdown(peers: Peers, by: string): Parsed {
  const seconds = parseDuration(by);
  if (seconds === null || seconds < 0) return { problem: `delay: expected ${SPAN_HINT}` };
  return { faults: [{ slow: { peers, by: spanOf(seconds) } }] };
}

export function parseClockSkew(peers: Peers, offset: string, drift: string): Parsed {
  const seconds = parseDuration(offset.trim().replace(/^\+/, "") || "0");
  if (seconds === null)
    return { problem: `offset: expected ${SPAN_HINT}; a negative value sets the clock back` };
  const ppm = Number(drift.trim() || "0");
  if (!Number.isInteger(ppm) || Math.abs(ppm) > 1_000_000)
    return { problem: "drift: expected a whole number of parts per million, up to 1,000,000" };
  return { faults: [{ clock: { peers, offset_ns: Math.round(seconds * 1e9), drift_ppm: ppm } }] };
}

export function parseRequest(peers: Peers, text: string): Parsed {
  if (!text.trim()) return { problem: "request: enter a request that the protocol accepts" };
  return { faults: [{ request: { peers, text: text.trim() } }] };
}

/** The conditions of a healthy link. */
export const HEALTHY: Conditions = {
  ...{ loss: 0, duplication: 0, reordering: 0, reordering_by: { secs: 0, nanos: 0 } },
  ...{ delay: { secs: 0, nanos: 0 }, bandwidth: null },
};

/** Parses delay and loss for a link, optionally in both directions. */
export function parseLinkConditions(
  [from, to]: [number, number],
  delay: string,
  loss: string,
  both: boolean,
): Parsed {
  const seconds = parseDuration(delay.trim() || "0");
  if (seconds === null || seconds < 0) return { problem: `delay: expected ${SPAN_HINT}` };
  const percent = Number(loss.trim().replace(/\s*%$/, "") || "0");
  if (!(percent >= 0 && percent <= 100))
    return { problem: "loss: expected a percentage, 0 to 100" };
  const conditions = { ...HEALTHY, delay: spanOf(seconds), loss: percent / 100 };
  return { faults: linkFaults([from, to], conditions, both) };
}

/** Returns the faults that set a link's conditions, or reset them if `conditions` is null. */
export function linkFaults(
  [from, to]: [number, number],
  conditions: Conditions | null,
  both: boolean,
): Fault[] {
  const one = (a: number, b: number): Fault => ({
    link: { from: { numbers: [a] }, to: { numbers: [b] }, conditions },
  });
  return both ? [one(from, to), one(to, from)] : [one(from, to)];
}

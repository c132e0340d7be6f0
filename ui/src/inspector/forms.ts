// Parses the fault injection forms into faults or validation errors.

import type { Conditions, Fault, Peers } from "../api/faults";
import { spanOf, typedSpan } from "../words/faults";

export type Parsed = { faults: Fault[] } | { wrong: string };

const SPAN_HINT = "a number with a unit, for example 50ms or 1.5s";

/** Parses a processing delay per message or timer. */
export function slowBy(peers: Peers, by: string): Parsed {
  const seconds = typedSpan(by);
  if (seconds === null || seconds < 0) return { wrong: `delay: expected ${SPAN_HINT}` };
  return { faults: [{ slow: { peers, by: spanOf(seconds) } }] };
}

/** Parses a clock offset and drift. */
export function clockOff(peers: Peers, offset: string, drift: string): Parsed {
  const seconds = typedSpan(offset.trim().replace(/^\+/, "") || "0");
  if (seconds === null)
    return { wrong: `offset: expected ${SPAN_HINT}; a negative value sets the clock back` };
  const ppm = Number(drift.trim() || "0");
  if (!Number.isInteger(ppm) || Math.abs(ppm) > 1_000_000)
    return { wrong: "drift: expected a whole number of parts per million, up to 1,000,000" };
  return { faults: [{ clock: { peers, offset_ns: Math.round(seconds * 1e9), drift_ppm: ppm } }] };
}

/** Parses an application request. */
export function asked(peers: Peers, text: string): Parsed {
  if (!text.trim()) return { wrong: "request: enter a request that the protocol accepts" };
  return { faults: [{ request: { peers, text: text.trim() } }] };
}

/** The conditions of a healthy link. */
export const GOOD: Conditions = {
  ...{ loss: 0, duplication: 0, reordering: 0, reordering_by: { secs: 0, nanos: 0 } },
  ...{ delay: { secs: 0, nanos: 0 }, bandwidth: null },
};

/** Parses delay and loss for a link, optionally in both directions. */
export function linkHolds(
  [from, to]: [number, number],
  delay: string,
  loss: string,
  both: boolean,
): Parsed {
  const seconds = typedSpan(delay.trim() || "0");
  if (seconds === null || seconds < 0) return { wrong: `delay: expected ${SPAN_HINT}` };
  const percent = Number(loss.trim().replace(/\s*%$/, "") || "0");
  if (!(percent >= 0 && percent <= 100)) return { wrong: "loss: expected a percentage, 0 to 100" };
  const conditions = { ...GOOD, delay: spanOf(seconds), loss: percent / 100 };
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

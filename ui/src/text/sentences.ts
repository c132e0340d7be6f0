// Sentences shown on the page, such as run outcomes and validation errors.

import type { FieldError, Run, TargetCount } from "../api/types";
import { isNetwork } from "../systems/chart-network/status";
import { exact, outOf, plural, quoted, span } from "./format";

/** Explains a shortfall: a peer that is down does not count, even if it had met the target. */
function downRemark({ met, peers }: TargetCount, down: number): string {
  if (met === peers || down === 0) return "";
  return ` (${exact(down)} ${down === 1 ? "is" : "are"} down)`;
}

/** Describes the target met by the smallest share of peers: `3 of 10 peers met target "x"`. */
export function targetsSentence(run: Pick<Run, "targets" | "peers">, down = 0): string {
  const entries = Object.entries(run.targets).filter(([, { peers }]) => peers > 0);
  const least = entries.reduce<[string, { met: number; peers: number }] | undefined>(
    (worst, entry) =>
      !worst || entry[1].met / entry[1].peers < worst[1].met / worst[1].peers ? entry : worst,
    undefined,
  );
  if (!least) return `${plural(run.peers, "peer")}, no target`;
  const [name, { met, peers }] = least;
  return `${outOf(met, peers, "peer")} met target ${quoted(name)}${downRemark({ met, peers }, down)}`;
}

/** Returns the text beside a target's name: "3 of 10 peers met it". */
export function metText({ met, peers }: TargetCount, down: number): string {
  return `${outOf(met, peers, "peer")} met it${downRemark({ met, peers }, down)}`;
}

export function noPeerSentence(wanted: string | number, peers: number): string {
  return `There is no peer ${wanted}: this run has ${peers === 0 ? "no peers yet" : plural(peers, "peer")}.`;
}

/**
 * Describes a causal cone's size. The selected event is not counted in `events`, but its peer is
 * counted in `peers`.
 */
export function describeCone(events: number, peers: number): string {
  return events === 0 ? "empty" : `${plural(events, "event")} on ${plural(peers, "peer")}`;
}

/** Describes a violation: `property "agreement" violated`. */
export function describeViolation(property: string): string {
  return `property ${quoted(property)} violated`;
}

/** Describes how a run ended, with advice if it hit the time limit. */
export function outcomeSentence(run: Run, down = 0): string {
  const after = `after ${span(run.virtual_seconds)}`;
  const targets = targetsSentence(run, down);
  // The error may be a sentence with its own full stop.
  const error = run.error?.trim().replace(/(?<!\.)\.$/, "");
  switch (run.outcome) {
    case "completed":
      return `Completed: ${targets} ${after}.`;
    case "time-limit":
      return `Time limit: ${targets} ${after}. Raise the time limit, or filter the log for "dropped".`;
    case "stopped":
      return `Stopped ${after}: ${targets}.`;
    case "violated": {
      const first = run.violations?.[0];
      if (first) return `Violated at ${span(first.at_s)}: ${first.property}.`;
      return `Violated ${after}: ${error || "a property did not hold"}.`;
    }
    case "failed":
      return `Failed ${after}: ${error || "no reason was reported"}.`;
    default:
      return run.error || `Ended ${after}: ${targets}.`;
  }
}

/** Returns a run's state, or its outcome once it has ended. */
export function stateLabel(run: Run): string {
  if (run.state !== "ended") return run.state;
  return run.outcome ?? "ended";
}

/** Formats an error: "line 1, column 14: expected ...". The position is omitted if the lab gives none. */
export function errorSentence(error: FieldError): string {
  const position = [
    error.line != null ? `line ${error.line}` : "",
    error.column != null ? `column ${error.column}` : "",
  ].filter(Boolean);
  const message = error.next ? `${error.message}; ${error.next}` : error.message;
  // The message may already contain the position.
  if (position.length === 0 || message.includes(position.join(", "))) return message;
  return `${position.join(", ")}: ${message}`;
}

/** Returns a run's title: "seed 42 · 10 peers · simulated". */
export function runTitle(run: Run): string {
  // A network of remote statecharts has no seed.
  if (isNetwork(run)) return plural(run.peers, "chart");
  const seed = run.seed == null ? [] : [`seed ${run.seed}`];
  return [...seed, describeSize(run), modeLabel(run.mode)].filter(Boolean).join(" · ");
}

/** Describes a run's size: "1 peer", "10 processes". */
export function describeSize({ mode, peers }: Pick<Run, "mode" | "peers">): string {
  return mode === "processes" ? plural(peers, "process", "processes") : plural(peers, "peer");
}

/** Appends ", seed 42" to a description of a run, if the run has a seed. */
export function withSeed(text: string, { seed }: Pick<Run, "seed">): string {
  return seed == null ? text : `${text}, seed ${seed}`;
}

function modeLabel(mode: string): string {
  if (mode === "sim") return "simulated";
  return mode === "processes" ? "" : mode;
}

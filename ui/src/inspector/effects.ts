// Finds the direct effects of an event: the events that name it as their cause.

import { recording } from "../api/recording";
import type { LogLine, Run } from "../api/types";

/** Maximum number of effects to fetch. The lab stops scanning once it has found this many. */
export const EFFECTS_MAX = 500;
/** Allowance for clock skew between real processes, which can make an effect appear before its cause. */
const SKEW_S = 1;

export interface Effects {
  lines: LogLine[];
  /** Whether there may be more effects, because the result limit or scan limit was reached. */
  more: boolean;
}

/** Fetches the direct effects of an event, in time order. */
export async function effectsOf(run: Run, of: LogLine, signal: AbortSignal): Promise<Effects> {
  const from = run.mode === "sim" ? of.t : Math.max(0, of.t - SKEW_S);
  const query = { cause: of.id, from, limit: EFFECTS_MAX };
  const { events, more } = await recording.search(run.id, query, signal);
  return { lines: events, more };
}

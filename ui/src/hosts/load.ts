// Loads a host's whole log, and its state at the cursor.

import { useEffect, useRef, useState } from "preact/hooks";
import { sentenceOf } from "../api/client";
import type { HostState, OutputLine } from "../api/hosts";
import { recording } from "../api/recording";
import { type Polled, usePolled } from "../state/polled";
import { exact } from "../text/format";

/** Loading stops beyond either bound. Browsers limit the height of a list. */
const LINES_MAX = 500_000;
const CHARACTERS_MAX = 100_000_000;

const POLL_INTERVAL_MS = 1000;
/** The pause before a request for the state, in which a moving cursor can settle. */
const SETTLE_MS = 100;

export interface Output {
  lines: readonly OutputLine[];
  characters: number;
  notes: readonly string[];
  isFinal: boolean;
}

const NO_OUTPUT: Output = { lines: [], characters: 0, notes: [], isFinal: false };

/** Appends the lines that have been recorded since `known`. */
async function extended(
  known: Output,
  run: string,
  peer: number,
  signal: AbortSignal,
): Promise<Output> {
  const page = await recording.output(run, { peer, skip: known.lines.length }, signal);
  const lines = known.lines.concat(page.lines);
  const characters = page.lines.reduce((sum, line) => sum + line.text.length, known.characters);
  const output = { lines, characters, notes: page.notes, isFinal: page.ended && !page.more };
  if (output.isFinal || (lines.length < LINES_MAX && characters < CHARACTERS_MAX)) return output;
  const cut = `These are the first ${exact(lines.length)} lines. "rumormill logs" prints all.`;
  return { ...output, notes: [...page.notes, cut], isFinal: true };
}

/** Follows a host's log. The component must be keyed by the run and the host. */
export function useOutput(run: string, peer: number): Polled<Output> {
  const known = useRef(NO_OUTPUT);
  const load = async (signal: AbortSignal) => {
    known.current = await extended(known.current, run, peer, signal);
    return known.current;
  };
  return usePolled(`${run} ${peer}`, load, POLL_INTERVAL_MS, (output) => output.isFinal);
}

/**
 * Follows a host's state. The component must be keyed by the run and the host. The lab runs the programs
 * again for each request, and cannot abandon one, so the next is sent only after the response.
 */
export function useHostState(
  run: string,
  peer: number,
  t: number | null,
): Polled<HostState> & { isStale: boolean } {
  const [known, setKnown] = useState<Polled<HostState> & { t: number | null }>({
    value: null,
    error: null,
    t: null,
  });
  const wanted = useRef(t);
  wanted.current = t;
  const isStale = known.t !== t;
  useEffect(() => {
    if (!isStale) return;
    const stop = new AbortController();
    const load = async (t: number) => {
      try {
        setKnown({ value: await recording.host(run, { peer, t }, stop.signal), error: null, t });
      } catch (error) {
        if (stop.signal.aborted) return;
        setKnown({
          value: null,
          error: sentenceOf(error),
          t,
        });
      }
    };
    const timer = setTimeout(() => void load(wanted.current ?? 0), SETTLE_MS);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [known, isStale]);
  return { ...known, isStale };
}

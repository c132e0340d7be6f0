// Finds the chain of messages that led to an event, such as the hops of a lookup, a request or a rumor.

import { useEffect, useState } from "preact/hooks";
import { fetchRecordedEvent, recording } from "../api/recording";
import type { LogLine, Run } from "../api/types";

/** Maximum number of hops drawn, from the end of the chain. The inspector shows earlier ones. */
const HOPS_MAX = 60;

export interface Hop {
  from: number;
  to: number;
  /** 1-based hop number, or null for a reply to the previous message. */
  hopNumber: number | null;
}

const MESSAGE_EVENTS: readonly string[] = ["sent", "delivered", "dropped"];

/**
 * Returns the consecutive messages at the end of a causal chain as hops. If `isOperation` is set,
 * includes the messages of the whole chain.
 */
export function hopsOf(path: readonly LogLine[], isOperation = false): Hop[] {
  const before = isOperation
    ? -1
    : path.slice(0, -1).findLastIndex((event) => !MESSAGE_EVENTS.includes(event.kind));
  const sent = path.slice(before + 1).filter((event) => event.kind === "sent" && event.other);
  const out: Hop[] = [];
  let hopNumber = 0;
  for (const { peer, other } of sent.slice(-HOPS_MAX)) {
    const last = out.at(-1);
    const isReply = last?.hopNumber != null && last.from === other && last.to === peer;
    if (!isReply) hopNumber += 1;
    out.push({ from: peer, to: other ?? 0, hopNumber: isReply ? null : hopNumber });
  }
  return out;
}

const NONE: readonly Hop[] = [];

/** Loads the hops that led to an event. Returns an empty list until they arrive. */
export function useHops(run: Run, event: string | null, isOperation: boolean): readonly Hop[] {
  const [hops, setHops] = useState(NONE);
  useEffect(() => {
    setHops(NONE);
    if (event === null) return;
    const stop = new AbortController();
    // On failure the graph simply shows no hops. The inspector reports the error.
    fetchRecordedEvent(run, event, stop.signal)
      .then((line) => line && recording.cone(run.id, event, stop.signal))
      .then((cone) => cone && setHops(hopsOf(cone.path, isOperation)))
      .catch(() => {});
    return () => stop.abort();
  }, [run.id, event, isOperation]);
  return hops;
}

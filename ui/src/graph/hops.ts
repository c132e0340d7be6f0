// The messages by which something came about: the hops of a lookup that found its key, of a request that
// was answered, of a rumor that was heard.

import { useEffect, useState } from "preact/hooks";
import { past, recorded } from "../api/past";
import type { LogLine, Run } from "../api/types";

/** Longer ways are shown from their end: the beginning is in the inspector. */
const HOPS_MAX = 60;

/** One message on the way. */
export interface Hop {
  from: number;
  to: number;
  /** Which station it leads to, from 1; null for an answer to the message before. */
  station: number | null;
}

const CARRIED: readonly string[] = ["sent", "delivered", "dropped"];

/** The messages at the end of a chain of causes, since a peer last acted by itself; of an operation, all. */
export function hopsOf(path: readonly LogLine[], isOperation = false): Hop[] {
  const before = isOperation
    ? -1
    : path.slice(0, -1).findLastIndex((event) => !CARRIED.includes(event.kind));
  const sent = path.slice(before + 1).filter((event) => event.kind === "sent" && event.other);
  const out: Hop[] = [];
  let station = 0;
  for (const { peer, other } of sent.slice(-HOPS_MAX)) {
    const last = out.at(-1);
    const isAnswer = last?.station != null && last.from === other && last.to === peer;
    if (!isAnswer) station += 1;
    out.push({ from: peer, to: other ?? 0, station: isAnswer ? null : station });
  }
  return out;
}

const NONE: readonly Hop[] = [];

/** The hops that led to an event of a run, once they are known. */
export function useHops(run: Run, event: string | null, isOperation: boolean): readonly Hop[] {
  const [hops, setHops] = useState(NONE);
  useEffect(() => {
    setHops(NONE);
    if (event === null) return;
    const stop = new AbortController();
    // Without them the picture is as it was; the inspector says why.
    recorded(run, event, stop.signal)
      .then((line) => line && past.cone(run.id, event, stop.signal))
      .then((cone) => cone && setHops(hopsOf(cone.path, isOperation)))
      .catch(() => {});
    return () => stop.abort();
  }, [run.id, event, isOperation]);
  return hops;
}

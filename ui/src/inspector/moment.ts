// Fetches a simulated peer's state at the cursor, and keeps the previous state while loading.

import { useEffect, useState } from "preact/hooks";
import { LabError } from "../api/client";
import { type PeerState, past } from "../api/past";
import type { CursorRow } from "../api/types";

/** Debounce delay after the cursor moves. */
const ASK_AFTER_MS = 90;
/** Polling interval while the run is live or playing. */
const AGAIN_MS = 500;

export interface Moment {
  state: PeerState | null;
  error: string | null;
  /** Whether a request is in flight. */
  asking: boolean;
}

/** Returns the query position: the cursor's event if the cursor is exactly at it, otherwise its time. */
export function momentOf(at: CursorRow): { event?: string; t?: number } {
  return at.event && !at.live && at.event.t === at.t ? { event: at.event.id } : { t: at.t };
}

export function useMoment(run: string, peer: number, at: CursorRow | null): Moment {
  const [known, setKnown] = useState<Moment>({ state: null, error: null, asking: true });
  const moves = at !== null && (at.live || at.speed > 0);
  const place = at ? momentOf(at) : null;
  // A moving cursor is polled on a timer, not once per frame.
  const key = place === null ? "" : moves ? "moves" : `${place.event ?? ""} ${place.t ?? ""}`;
  const [beat, setBeat] = useState(0);
  useEffect(() => {
    setKnown({ state: null, error: null, asking: true });
  }, [run, peer]);
  useEffect(() => {
    if (!moves) return;
    const timer = setInterval(() => setBeat((n) => n + 1), AGAIN_MS);
    return () => clearInterval(timer);
  }, [moves]);
  useEffect(() => {
    if (!place) return;
    const stop = new AbortController();
    const ask = async () => {
      setKnown((before) => ({ ...before, asking: true }));
      try {
        const state = await past.state(run, { peer, ...place }, stop.signal);
        if (!stop.signal.aborted) setKnown({ state, error: null, asking: false });
      } catch (error) {
        if (stop.signal.aborted) return;
        const why = error instanceof LabError ? error.sentence : String(error);
        setKnown({ state: null, error: why, asking: false });
      }
    };
    const timer = setTimeout(() => void ask(), moves ? 0 : ASK_AFTER_MS);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [run, peer, key, moves ? beat : 0]);
  return known;
}

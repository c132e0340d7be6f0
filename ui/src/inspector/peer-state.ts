// Fetches a simulated peer's state at the cursor, and keeps the previous state while loading.

import { useEffect, useState } from "preact/hooks";
import { sentenceOf } from "../api/client";
import { type PeerState, recording } from "../api/recording";
import type { CursorRow } from "../api/types";

/** Debounce delay after the cursor moves. */
const DEBOUNCE_MS = 90;
/** Polling interval while the run is live or playing. */
const POLL_INTERVAL_MS = 500;

export interface PeerStateResult {
  state: PeerState | null;
  error: string | null;
  isLoading: boolean;
}

/** Returns the position to query: the event if the cursor is exactly on one, otherwise the cursor's time. */
export function queryPosition(at: CursorRow): { event?: string; t?: number } {
  return at.event && !at.live && at.event.t === at.t ? { event: at.event.id } : { t: at.t };
}

export function usePeerState(run: string, peer: number, at: CursorRow | null): PeerStateResult {
  const [known, setKnown] = useState<PeerStateResult>({
    state: null,
    error: null,
    isLoading: true,
  });
  const moves = at !== null && (at.live || at.speed > 0);
  const position = at ? queryPosition(at) : null;
  // Keep the effect's key constant while the cursor moves, so that the state is polled on a timer
  // instead of being fetched on every frame.
  const key =
    position === null ? "" : moves ? "moves" : `${position.event ?? ""} ${position.t ?? ""}`;
  const [tick, setTick] = useState(0);
  useEffect(() => {
    setKnown({ state: null, error: null, isLoading: true });
  }, [run, peer]);
  useEffect(() => {
    if (!moves) return;
    const timer = setInterval(() => setTick((n) => n + 1), POLL_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [moves]);
  useEffect(() => {
    if (!position) return;
    const stop = new AbortController();
    const load = async () => {
      setKnown((before) => ({ ...before, isLoading: true }));
      try {
        const state = await recording.state(run, { peer, ...position }, stop.signal);
        if (!stop.signal.aborted) setKnown({ state, error: null, isLoading: false });
      } catch (error) {
        if (stop.signal.aborted) return;
        const why = sentenceOf(error);
        setKnown({ state: null, error: why, isLoading: false });
      }
    };
    const timer = setTimeout(() => void load(), moves ? 0 : DEBOUNCE_MS);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [run, peer, key, moves ? tick : 0]);
  return known;
}

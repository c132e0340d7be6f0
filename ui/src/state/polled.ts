// A hook that polls the lab while a component is mounted.

import { useEffect, useState } from "preact/hooks";
import { LabError, sentenceOf } from "../api/client";

/** The latest value and the latest error. */
export interface Polled<T> {
  value: T | null;
  error: string | null;
}

/**
 * Calls `load` immediately, and again `every_ms` after each response until `isFinal` returns true. A new `key`
 * restarts polling, and the old value stays until the new one arrives.
 */
export function usePolled<T>(
  key: string,
  load: (signal: AbortSignal) => Promise<T>,
  every_ms: number,
  isFinal: (value: T) => boolean,
): Polled<T> {
  const [known, setKnown] = useState<Polled<T>>({ value: null, error: null });
  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      try {
        const value = await load(stop.signal);
        if (stop.signal.aborted) return;
        setKnown({ value, error: null });
        if (isFinal(value)) return;
      } catch (error) {
        if (stop.signal.aborted) return;
        const why = sentenceOf(error);
        setKnown((before) => ({ value: before.value, error: why }));
        // Retrying cannot fix a 4xx error, but an unreachable lab may come back.
        if (error instanceof LabError && error.status >= 400 && error.status < 500) return;
      }
      timer = setTimeout(() => void poll(), every_ms);
    };
    void poll();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [key]);
  return known;
}

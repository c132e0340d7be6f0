// Polls a service through the lab once per second while the page is visible.

import { useEffect, useState } from "preact/hooks";
import { LabError } from "../api/client";
import type { Answer } from "../api/services";

const EVERY_MS = 1000;

/** Builds the displayed state from a service's successive status reports. */
export interface Watch<Told, Now> {
  /** Adds a report that was requested at the given `performance.now()` time. */
  take(asked: number, told: Told): void;
  /** Called when the service does not respond. */
  pause(): void;
  now(): Now | null;
}

/** How to poll one kind of service and process its reports. */
export interface Source<Told, Now> {
  status(address: string, signal: AbortSignal): Promise<Answer<Told>>;
  watch(): Watch<Told, Now>;
}

export interface Followed<Now> {
  /** The state at the last successful poll, or null before the first. */
  now: Now | null;
  /** Whether the service responds, or null if that is not known yet. */
  answers: boolean | null;
  /** Why it does not respond, and since when (a `performance.now()` time). */
  why: string | null;
  since: number | null;
  /** An error in the request itself, which retrying cannot fix. */
  wrong: string | null;
}

const NOTHING: Followed<never> = { now: null, answers: null, why: null, since: null, wrong: null };

/** The polled state, plus a function that polls immediately, for use after an action on the service. */
export type Following<Now> = Followed<Now> & { look: () => void };

/** Polls the service at an address. `source` must not change between renders. */
export function useService<Told, Now>(address: string, source: Source<Told, Now>): Following<Now> {
  const [known, setKnown] = useState<Following<Now>>({ ...NOTHING, look: () => undefined });
  useEffect(() => follow(address, source, setKnown), [address]);
  return known;
}

function follow<Told, Now>(
  address: string,
  source: Source<Told, Now>,
  tell: (known: Following<Now>) => void,
) {
  const watch = source.watch();
  const stop = new AbortController();
  let known: Followed<Now> = NOTHING;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let asking = false;
  const say = (change: Partial<Followed<Now>>) => {
    known = { ...known, ...change };
    tell({ ...known, look });
  };
  const look = () => {
    clearTimeout(timer);
    if (asking || document.hidden || stop.signal.aborted) return;
    asking = true;
    const began = performance.now();
    void ask(began).then((over) => {
      asking = false;
      const wait = Math.max(0, began + EVERY_MS - performance.now());
      if (!over && !stop.signal.aborted) timer = setTimeout(look, wait);
    });
  };
  /** Polls once. Returns whether polling should stop. */
  const ask = async (began: number): Promise<boolean> => {
    try {
      const { answers, told, why } = await source.status(address, stop.signal);
      if (stop.signal.aborted) return true;
      if (answers && told) {
        watch.take(began, told);
        say({ now: watch.now(), answers: true, why: null, since: null });
      } else {
        // Do not compute rates across an outage.
        watch.pause();
        say({ answers: false, why, since: known.since ?? began });
      }
    } catch (error) {
      if (stop.signal.aborted) return true;
      watch.pause();
      const why = error instanceof LabError ? error.sentence : String(error);
      const isWrong = error instanceof LabError && error.status >= 400 && error.status < 500;
      say(isWrong ? { wrong: why } : { answers: false, why, since: known.since ?? began });
      return isWrong;
    }
    return false;
  };
  document.addEventListener("visibilitychange", look);
  look();
  return () => {
    stop.abort();
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", look);
  };
}

// Polls a service through the lab once per second while the page is visible.

import { useEffect, useState } from "preact/hooks";
import { LabError, sentenceOf } from "../../api/client";
import type { StatusReply } from "./api";

const EVERY_MS = 1000;

/** Builds the displayed state from a service's successive status reports. */
export interface StatusHistory<Report, Now> {
  /** Adds a report that was requested at the given `performance.now()` time. */
  record(sentAt: number, report: Report): void;
  /** Called when the service does not respond. */
  pause(): void;
  now(): Now | null;
}

/** How to poll one kind of service and process its reports. */
export interface Source<Report, Now> {
  status(address: string, signal: AbortSignal): Promise<StatusReply<Report>>;
  history(): StatusHistory<Report, Now>;
}

export interface PolledService<Now> {
  /** The state at the last successful poll, or null before the first. */
  now: Now | null;
  /** Whether the service responds, or null if that is not known yet. */
  answers: boolean | null;
  /** Why the service is unreachable, and since when (a `performance.now()` time). */
  why: string | null;
  since: number | null;
  /** An error in the request itself, which retrying cannot fix. */
  problem: string | null;
}

const NOTHING: PolledService<never> = {
  now: null,
  answers: null,
  why: null,
  since: null,
  problem: null,
};

/** The polled state. Call `refresh` after acting on the service to poll immediately. */
export type ServiceHandle<Now> = PolledService<Now> & { refresh: () => void };

/** Polls the service at an address. `source` must not change between renders. */
export function useService<Report, Now>(
  address: string,
  source: Source<Report, Now>,
): ServiceHandle<Now> {
  const [known, setKnown] = useState<ServiceHandle<Now>>({ ...NOTHING, refresh: () => undefined });
  useEffect(() => startPolling(address, source, setKnown), [address]);
  return known;
}

function startPolling<Report, Now>(
  address: string,
  source: Source<Report, Now>,
  onChange: (known: ServiceHandle<Now>) => void,
) {
  const history = source.history();
  const stop = new AbortController();
  let known: PolledService<Now> = NOTHING;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let inFlight = false;
  const update = (change: Partial<PolledService<Now>>) => {
    known = { ...known, ...change };
    onChange({ ...known, refresh });
  };
  const refresh = () => {
    clearTimeout(timer);
    if (inFlight || document.hidden || stop.signal.aborted) return;
    inFlight = true;
    const began = performance.now();
    void pollOnce(began).then((over) => {
      inFlight = false;
      const wait = Math.max(0, began + EVERY_MS - performance.now());
      if (!over && !stop.signal.aborted) timer = setTimeout(refresh, wait);
    });
  };
  /** Polls once. Returns whether polling should stop. */
  const pollOnce = async (began: number): Promise<boolean> => {
    try {
      const { answers, told: report, why } = await source.status(address, stop.signal);
      if (stop.signal.aborted) return true;
      if (answers && report) {
        history.record(began, report);
        update({ now: history.now(), answers: true, why: null, since: null });
      } else {
        // Do not compute rates across an outage.
        history.pause();
        update({ answers: false, why, since: known.since ?? began });
      }
    } catch (error) {
      if (stop.signal.aborted) return true;
      history.pause();
      const why = sentenceOf(error);
      const isBadRequest = error instanceof LabError && error.status >= 400 && error.status < 500;
      update(
        isBadRequest ? { problem: why } : { answers: false, why, since: known.since ?? began },
      );
      return isBadRequest;
    }
    return false;
  };
  document.addEventListener("visibilitychange", refresh);
  refresh();
  return () => {
    stop.abort();
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", refresh);
  };
}

// Determines which message statistics a run has. Programs with their own sockets report only sends.

import type { Metrics } from "../api/analysis";
import type { Run } from "../api/types";
import { isNetwork } from "../systems/chart-network/status";
import { bytes } from "../text/format";

/** Returns whether a run records deliveries and drops. */
export function measuresLoss(run: Run): boolean {
  const { delivered, dropped } = run.messages;
  return run.mode === "sim" || (delivered + dropped > 0 && !isNetwork(run));
}

export function measuresBytes(run: Run): boolean {
  return run.mode === "sim" || run.messages.bytes > 0;
}

/** Formats a byte count, or returns "" if the run does not record message sizes. */
export function measuredBytes(run: Run, size: number): string {
  return measuresBytes(run) ? bytes(size) : "";
}

/** Removes the delivery and size series from the metrics of a run that records only sends. */
export function withoutUnmeasured(metrics: Metrics): Metrics {
  const has = (id: string) => metrics.series.some((of) => of.id === id && (of.peak ?? 0) > 0);
  if (!has("sent") || has("delivered") || has("lost")) return metrics;
  const series = metrics.series
    .filter(({ id }) => !/^(delivered|lost|latency|in_flight)(_bytes)?(:|$)/.test(id))
    .filter(({ group }) => group !== "bytes" || has("sent_bytes"));
  return { ...metrics, series };
}

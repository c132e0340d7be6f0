// Tells which message statistics a run has. A program with its own sockets reports only that it sent a message.

import type { Metrics } from "../api/analysis";
import type { Run } from "../api/types";
import { isNetwork } from "../systems/chart-network/status";
import { bytes } from "../text/format";

/** Returns whether a run records what becomes of its messages. */
export function measuresLoss(run: Run): boolean {
  const { delivered, dropped } = run.messages;
  return run.mode === "sim" || (delivered + dropped > 0 && !isNetwork(run));
}

/** Returns whether a run records the sizes of its messages. */
export function measuresBytes(run: Run): boolean {
  return run.mode === "sim" || run.messages.bytes > 0;
}

/** Formats a size of the run's messages. Empty if the run records none. */
export function measuredBytes(run: Run, size: number): string {
  return measuresBytes(run) ? bytes(size) : "";
}

/** Removes the series that need deliveries or sizes, if messages were sent but none has them. */
export function withoutUnmeasured(metrics: Metrics): Metrics {
  const has = (id: string) => metrics.series.some((of) => of.id === id && (of.peak ?? 0) > 0);
  if (!has("sent") || has("delivered") || has("lost")) return metrics;
  const series = metrics.series
    .filter(({ id }) => !/^(delivered|lost|latency|in_flight)(_bytes)?(:|$)/.test(id))
    .filter(({ group }) => group !== "bytes" || has("sent_bytes"));
  return { ...metrics, series };
}

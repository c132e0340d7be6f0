// Describes a link's conditions and latency at the cursor.

import type { LinkStats } from "../api/recording";
import { measuresLoss } from "../model/message-metrics";
import { natOf, Reach, reachOf } from "../model/nat";
import { linkStateOf, type NetworkState } from "../model/network-state";
import type { RunModel } from "../model/run";
import { describeConditions } from "../text/faults";
import { plural, span } from "../text/format";

interface Ends {
  from: number;
  to: number;
}

/** Shows the active faults on one direction of a link. */
export function LinkConditions({
  model,
  networkState,
  from,
  to,
}: Ends & { model: RunModel; networkState: NetworkState }) {
  const reach = reachOf(natOf(model, from), natOf(model, to));
  const isBlocked = reach === Reach.Never;
  const { apart, cut, own } = linkStateOf(networkState, from, to);
  const { everywhere } = networkState;
  const lost = [
    cut ? "cut" : "",
    apart ? "partitioned" : "",
    isBlocked ? "blocked by NATs" : "",
  ].filter(Boolean);
  const effective = own ?? everywhere;
  const quality = effective ? describeConditions(effective) : "good";
  const parts = [
    ...lost,
    ...(isBlocked || reach === Reach.Always ? [] : [`receiver reachable ${reach}`]),
    ...(quality === "good" ? [] : [own ? quality : `${quality} (network default)`]),
  ];
  if (parts.length === 0 && !measuresLoss(model.present)) return null;
  return (
    <p
      class="number"
      data-testid="link-now"
      data-from={from}
      data-to={to}
      data-cut={cut}
      data-apart={apart}
      data-own={own !== null}
    >
      <span class="quiet">now</span>{" "}
      <span class={lost.length > 0 ? "lost" : ""}>{parts.join(", ") || "healthy"}</span>
    </p>
  );
}

/** Shows a link's latency statistics in one direction, up to the cursor. */
export function LinkLatency({ times, from, to }: Ends & { times: LinkStats | null }) {
  const took = times?.took;
  if (!took) return null;
  const { least_s, median_s, most_s, measured } = took;
  return (
    <p
      class="number"
      data-testid="link-took"
      data-from={from}
      data-to={to}
      data-measured={measured}
      data-least={least_s}
      data-median={median_s}
      data-most={most_s}
      title={`Latency of ${plural(measured, "delivered message")}: min ${least_s} s, median ${median_s} s, max ${most_s} s`}
    >
      <span class="quiet">median</span> {span(median_s)}{" "}
      <span class="quiet">({range(least_s, most_s)})</span>
    </p>
  );
}

/** Formats a range of durations, stating the unit only once if both ends share it. */
function range(least_s: number, most_s: number): string {
  const [least, most] = [span(least_s), span(most_s)];
  const [number, unit] = least.split(" ");
  return `${most.endsWith(` ${unit}`) ? number : least} to ${most}`;
}

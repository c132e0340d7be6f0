// The table of each replica's recent rates and its log, session and waiting-call counts.

import { sentenceOf } from "../../api/client";
import { showError, showToast } from "../../frame/toast";
import { exact } from "../../text/format";
import { stores } from "./api";
import { COUNTERS, type Counter, type StoreRow, spanOf } from "./model";
import type { Props } from "./progress";
import { Sparkline } from "./sparkline";
import { formatRate } from "./text";

const TITLES: Record<Counter, [title: string, what: string]> = {
  gossip_sent: ["gossip sent", "Gossip messages sent per second"],
  gossip_received: ["gossip received", "Gossip messages received per second"],
  executed: ["updates executed", "Updates executed per second, including those received by gossip"],
  queries: ["queries answered", "Queries answered per second"],
};

export function Traffic(props: Props) {
  const { now } = props;
  // Spares have no traffic.
  const members = now.rows.filter(({ member }) => member);
  const most = Object.fromEntries(COUNTERS.map((of) => [of, peakRate(members, of)]));
  const span = spanOf(now);
  return (
    <table class="replicas-table store-table traffic" aria-label="Replica throughput">
      <colgroup>
        <col class="column-name" />
        {COUNTERS.map((of) => (
          <col key={of} />
        ))}
        <col class="column-count" span={3} />
        <col class="column-do" />
      </colgroup>
      <thead>
        <tr>
          <th scope="col">Replica</th>
          {COUNTERS.map((of) => (
            <th scope="col" key={of} title={TITLES[of][1]}>
              {TITLES[of][0]}
            </th>
          ))}
          <th scope="col" class="number" title="Updates retained in the log for other replicas">
            log
          </th>
          <th scope="col" class="number" title="Sessions in the call deduplication table">
            sessions
          </th>
          <th scope="col" class="number" title="Calls waiting for their causal dependencies">
            waiting
          </th>
          <th scope="col">
            <span class="unseen">Actions</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {members.map((row) => (
          <TrafficRow key={row.peer} row={row} most={most} span={span} {...props} />
        ))}
      </tbody>
    </table>
  );
}

/** Returns the scale that all sparklines share: the highest sampled rate, but at least 1/s. */
function peakRate(rows: readonly StoreRow[], of: Counter): number {
  const all = rows.flatMap((row) => row.samples.map(({ rates }) => rates[of] ?? 0));
  return Math.max(1, ...all);
}

function TrafficRow({
  row,
  most,
  span,
  ...props
}: Props & { row: StoreRow; most: Record<string, number>; span: number }) {
  const { now, address, refresh, live } = props;
  const formatCount = (count: number | null) => (count === null ? "" : exact(count));
  return (
    <tr class="store-row" data-testid={`traffic-${row.peer}`} data-standing={row.state}>
      <th scope="row">replica {row.peer}</th>
      {COUNTERS.map((of) => {
        const rate = row.now?.[of] ?? null;
        return (
          <td key={of} data-head={TITLES[of][0]} data-counter={of} data-rate={rate ?? ""}>
            <div class="spark-cell">
              <span class="number">{formatRate(rate) || <span class="unseen">unknown</span>}</span>
              <Sparkline
                samples={row.samples}
                of={of}
                now={now.at}
                span={span}
                most={most[of] ?? 1}
              />
            </div>
          </td>
        );
      })}
      <td class="number" data-head="log">
        {formatCount(row.log)}
      </td>
      <td class="number" data-head="sessions">
        {formatCount(row.calls)}
      </td>
      <td class="number" data-head="waiting">
        {formatCount(row.log === null ? null : row.waiting)}
      </td>
      <td class="number">
        <Gossip address={address} row={row} refresh={refresh} live={live} />
      </td>
    </tr>
  );
}

function Gossip({ address, row, refresh, live }: Omit<Props, "now"> & { row: StoreRow }) {
  const gossip = async () => {
    try {
      await stores.gossip(address, row.peer);
      showToast(`Replica ${row.peer} sent gossip to the other replicas.`);
    } catch (error) {
      showError(sentenceOf(error));
    }
    refresh();
  };
  return (
    <button
      type="button"
      class="plain"
      aria-label={`Gossip now: replica ${row.peer}`}
      title="Gossip to the other replicas without waiting for the next interval"
      data-testid={`gossip-${row.peer}`}
      disabled={!row.reached || !live}
      onClick={() => void gossip()}
    >
      Gossip now
    </button>
  );
}

// The view of a running store: replication progress, throughput and availability of each replica.

import { lagOf } from "../replicas/model";
import { lagSentence } from "../replicas/text";
import { Legend } from "../replicas/view";
import { ServiceFrame } from "../services/frame";
import { type Source, useService } from "../services/polling";
import { formatSeconds } from "../services/text";
import { type ReplicaStatus, stores } from "./api";
import { StoreHistory, type StoreState, spanOf } from "./model";
import { Progress } from "./progress";
import { describeChanges, unknownSentence } from "./text";
import { Traffic } from "./traffic";

const SOURCE: Source<readonly ReplicaStatus[], StoreState> = {
  status: stores.status,
  history: () => new StoreHistory(),
};

export function StoreView({ address }: { address: string }) {
  const { refresh, ...of } = useService(address, SOURCE);
  const live = of.answers === true;
  return (
    <ServiceFrame
      kind="store"
      address={address}
      of={of}
      describeChange={(before, now) => describeChanges(before?.rows ?? null, now.rows)}
    >
      {(now) => (
        <section
          class="replicas-stage"
          data-testid="store-stage"
          aria-label="Replicas of the store"
          // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard
          tabIndex={0}
        >
          <LagSummary address={address} now={now} />
          <Progress address={address} now={now} refresh={refresh} live={live} />
          <h2>
            Throughput <span class="quiet">in the last {formatSeconds(spanOf(now))}</span>
          </h2>
          <Traffic address={address} now={now} refresh={refresh} live={live} />
        </section>
      )}
    </ServiceFrame>
  );
}

function LagSummary({ address, now }: { address: string; now: StoreState }) {
  const members = now.rows.filter(({ member }) => member);
  const known = members.filter(({ silent }) => !silent);
  const gap = lagOf({ streams: now.streams, rows: known });
  const summary = lagSentence(gap, known.length, String);
  return (
    <div class="store-words">
      <p class="number" data-testid="store-words">
        {summary.charAt(0).toUpperCase() + summary.slice(1)} {unknownSentence(members)}
        {gap.all === 0 && (
          <>
            <span class="quiet">To write one:</span>{" "}
            <code>
              curl -X PUT http://{address}/v1/keys/fruit -d {`'{"value": "apple"}'`}
            </code>
          </>
        )}
      </p>
      <Legend />
    </div>
  );
}

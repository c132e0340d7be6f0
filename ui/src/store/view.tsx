// The view of a running store: replication progress, throughput and availability of each replica.

import { type ReplicaTold, stores } from "../api/stores";
import { gapOf } from "../replicas/model";
import { Legend } from "../replicas/view";
import { gapSentence } from "../replicas/words";
import { type Source, useService } from "../services/following";
import { ServiceFrame } from "../services/frame";
import { lengthWords } from "../services/words";
import { type StoreNow, spanOf, Watch } from "./model";
import { Progress } from "./progress";
import { Traffic } from "./traffic";
import { changeWords, unknownSentence } from "./words";

const SOURCE: Source<readonly ReplicaTold[], StoreNow> = {
  status: stores.status,
  watch: () => new Watch(),
};

export function StoreView({ address }: { address: string }) {
  const { look, ...of } = useService(address, SOURCE);
  const live = of.answers === true;
  return (
    <ServiceFrame
      kind="store"
      address={address}
      of={of}
      news={(before, now) => changeWords(before?.rows ?? null, now.rows)}
    >
      {(now) => (
        <section
          class="replicas-stage"
          data-testid="store-stage"
          aria-label="Replicas of the store"
          // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard
          tabIndex={0}
        >
          <HowFar address={address} now={now} />
          <Progress address={address} now={now} look={look} live={live} />
          <h2>
            Throughput <span class="quiet">in the last {lengthWords(spanOf(now))}</span>
          </h2>
          <Traffic address={address} now={now} look={look} live={live} />
        </section>
      )}
    </ServiceFrame>
  );
}

/** The summary and legend above the bars. */
function HowFar({ address, now }: { address: string; now: StoreNow }) {
  const members = now.rows.filter(({ member }) => member);
  const known = members.filter(({ silent }) => !silent);
  const gap = gapOf({ lines: now.lines, rows: known });
  const words = gapSentence(gap, known.length, String);
  return (
    <div class="store-words">
      <p class="number" data-testid="store-words">
        {words.charAt(0).toUpperCase() + words.slice(1)} {unknownSentence(members)}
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

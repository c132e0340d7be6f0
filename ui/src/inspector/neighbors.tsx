// Shows the neighbors that a peer reports and its share of the key ring.

import type { RunModel } from "../model/run";
import { updateRoute } from "../state/route";
import { exact, plural } from "../text/format";

/** Maximum number of neighbors listed per relation. The rest are shown only as a count. */
const SHOWN = 12;

export function Neighbors({ model, id }: { model: RunModel; id: number }) {
  const { relations } = model;
  const rows = relations.names
    .map((name, i): [string, readonly number[]] => [name, relations.of(id, i)])
    .filter(([, others]) => others.length > 0);
  const share = relations.rangesOf(id).reduce((sum, [from, to]) => sum + part(from, to), 0);
  if (rows.length === 0 && share === 0) return null;
  return (
    <section class="knows" data-testid="knows">
      <h3>
        Neighbors
        {share > 0 && (
          <span class="number quiet" title="Its share of the key space">
            owns {(100 * share).toFixed(share < 0.1 ? 2 : 1)} % of keys
          </span>
        )}
      </h3>
      <dl class="facts">
        {rows.map(([name, others]) => (
          <PeerRow key={name} name={name} others={others} model={model} />
        ))}
      </dl>
    </section>
  );
}

export function PeerRow({
  name,
  others,
  model,
}: {
  name: string;
  others: readonly number[];
  model: RunModel;
}) {
  const rest = others.length - SHOWN;
  return (
    <>
      <dt title={plural(others.length, "peer")}>{name}</dt>
      <dd class="number wrap" data-testid={`knows-${name}`} data-peers={others.join(" ")}>
        {others.slice(0, SHOWN).map((peer) => (
          <button
            type="button"
            key={peer}
            class="row-button"
            data-status={model.statusOf(peer)}
            onClick={() => updateRoute({ peer })}
          >
            {model.peers.label(peer)}
          </button>
        ))}
        {rest > 0 && <span class="quiet">and {exact(rest)} more</span>}
      </dd>
    </>
  );
}

/** Returns the fraction of the ring between two positions, clockwise. */
const part = (from: number, to: number) => (to > from ? to - from : to - from + 1);

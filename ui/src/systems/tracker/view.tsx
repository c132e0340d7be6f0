// The tracker view: the overlay's nodes, its links with their costs, and membership events.

import { useState } from "preact/hooks";
import { ServiceFrame } from "../services/frame";
import { type Source, useService } from "../services/polling";
import { ago } from "../services/text";
import { type OverlayStatus, trackers } from "./api";
import { OverlayGraph } from "./graph";
import { MembershipEvents, Nodes } from "./lists";
import { OverlayHistory, type OverlayNode, type OverlayState } from "./model";
import { describeChanges, formatCost, overlaySentence } from "./text";

const SOURCE: Source<OverlayStatus, OverlayState> = {
  status: trackers.status,
  history: () => new OverlayHistory(),
};

export function TrackerView({ address }: { address: string }) {
  const of = useService(address, SOURCE);
  return (
    <ServiceFrame kind="tracker" address={address} of={of} describeChange={describeChanges}>
      {(now) => <TrackerBody now={now} />}
    </ServiceFrame>
  );
}

function TrackerBody({ now }: { now: OverlayState }) {
  const [chosen, choose] = useState<string | null>(null);
  const node = now.nodes.find(({ node }) => node === chosen);
  return (
    <div class="tracker-stage">
      <figure>
        <div class="tracker-picture">
          <OverlayGraph now={now} chosen={chosen} choose={choose} />
          {now.totals.nodes === 0 && (
            <p class="graph-empty">
              <span>
                No nodes are registered. Start one with{" "}
                <code>rumormill overlay node --tracker HOST:PORT</code>, or send{" "}
                <code>REG@host:port</code> from another program.
              </span>
            </p>
          )}
        </div>
        {node ? <Links of={node} /> : now.links.length > 0 && <GraphCaption />}
      </figure>
      <section class="tracker-lists">
        <h2 data-testid="tracker-words">{overlaySentence(now)}</h2>
        <Nodes now={now} chosen={chosen} choose={choose} />
        <RemovedNodes now={now} />
        <h2>Membership events</h2>
        <MembershipEvents now={now} choose={choose} />
      </section>
    </div>
  );
}

function GraphCaption() {
  return (
    <figcaption class="quiet">
      Cheaper links are wider and shorter. A node's ring empties while its heartbeat is overdue.
    </figcaption>
  );
}

function Links({ of: { node, links } }: { of: OverlayNode }) {
  return (
    <figcaption data-testid="tracker-chosen">
      <strong>{node}</strong>
      {links.length === 0 && " has announced no links."}
      <ul class="number">
        {links.map(({ to, cost_ms }) => (
          <li key={to}>
            {to} <span class="quiet">{formatCost(cost_ms)}</span>
          </li>
        ))}
      </ul>
    </figcaption>
  );
}

/** Maximum number of removed nodes listed. */
const NAMED_MAX = 5;

function RemovedNodes({ now: { gone } }: { now: OverlayState }) {
  if (gone.length === 0) return null;
  const names = gone.slice(0, NAMED_MAX).map(([node, ago_s]) => `${node} ${ago(ago_s * 1000)}`);
  const more = gone.length > NAMED_MAX ? `, and ${gone.length - NAMED_MAX} more` : "";
  return (
    <p class="tracker-gone quiet number" data-testid="tracker-gone">
      Removed: {names.join(", ")}
      {more}
    </p>
  );
}

// The replicas view: the updates that each replica of a store has received and executed at the cursor.

import { Status, statusLabel } from "../../model/peers";
import type { RunModel } from "../../model/run";
import { watchRun } from "../../state/open-run";
import { selectedPeer, updateRoute } from "../../state/route";
import { exact, span } from "../../text/format";
import { lagOf, type Replicas, type Row, replicasOf, type UpdateStream } from "./model";
import { RequestForm } from "./request-form";
import { StreamCells, StreamHeaders } from "./streams";
import { lagSentence } from "./text";

/** The search query that finds updates sent from a front end to a replica. */
const UPDATES = "sent update";

export function ReplicasView({ model }: { model: RunModel }) {
  watchRun();
  const replicas = replicasOf(model.gauges);
  if (replicas.rows.length === 0) return <NoReplicas model={model} />;
  const label = (peer: number) => model.peers.label(peer);
  const members = replicas.rows.filter(({ member }) => member).length;
  return (
    <div class="replicas">
      <div class="replicas-tools">
        <p class="replicas-words number" data-testid="replicas-words" role="status">
          At {span(model.now)}: {lagSentence(lagOf(replicas), members, label)}
        </p>
        <Legend />
        <button
          type="button"
          class="plain framed"
          data-testid="follow-update"
          title="Find update messages in the space-time diagram; select one to see its causal future"
          onClick={() => updateRoute({ view: "spacetime", find: UPDATES, event: null })}
        >
          Follow an update
        </button>
      </div>
      <section
        class="replicas-stage"
        aria-label="Replicas and their updates"
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard
        tabIndex={0}
      >
        <Table model={model} replicas={replicas} />
        {model.gauges.leftOut > 0 && (
          <p class="notice" role="status">
            The run has more metrics than the lab tracks, so some replicas may be further ahead than
            shown.
          </p>
        )}
      </section>
      <RequestForm model={model} replicas={replicas.rows.map(({ peer }) => peer)} />
    </div>
  );
}

export function Legend() {
  return (
    <ul class="replicas-legend" aria-label="Legend">
      <li>
        <i class="replica-key executed" /> executed
      </li>
      <li>
        <i class="replica-key held" /> received, not yet executed
      </li>
      <li>
        <i class="replica-key" /> not yet received
      </li>
    </ul>
  );
}

function Table({ model, replicas }: { model: RunModel; replicas: Replicas }) {
  const { streams, rows } = replicas;
  return (
    <table class="replicas-table measured" aria-label="Replica progress">
      <colgroup>
        <col class="column-name" />
        <col class="column-count" span={2} />
      </colgroup>
      <thead>
        <tr>
          <th scope="col">Replica</th>
          <th scope="col" class="number" title="Updates retained in the log for other replicas">
            log
          </th>
          <th scope="col" class="number" title="Sessions in the call deduplication table">
            calls
          </th>
          <StreamHeaders streams={streams} />
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <ReplicaRow key={row.peer} model={model} row={row} streams={streams} />
        ))}
      </tbody>
    </table>
  );
}

function ReplicaRow({
  model,
  row,
  streams,
}: {
  model: RunModel;
  row: Row;
  streams: readonly UpdateStream[];
}) {
  const { peer } = row;
  const here = selectedPeer.value === peer;
  const name = model.peers.label(peer);
  const status = model.statusOf(peer);
  const select = () => updateRoute({ peer: here ? null : peer });
  const held = row.cells.map(({ held }) => held);
  const executed = row.cells.map(({ executed }) => executed);
  return (
    // The button in the row provides keyboard access.
    <tr
      class="replica-row"
      aria-current={here}
      data-testid={`replica-${peer}`}
      data-status={statusLabel(status)}
      data-service={row.service}
      data-member={row.member}
      data-away={status === Status.Crashed}
      data-held={held.join()}
      data-executed={executed.join()}
      data-log={row.log ?? ""}
      data-calls={row.calls ?? ""}
      onClick={select}
    >
      <th scope="row">
        <button
          type="button"
          class="row-button"
          aria-pressed={here}
          title={here ? "Deselect this replica" : "Inspect this replica"}
          onClick={(event) => {
            event.stopPropagation();
            select();
          }}
        >
          replica {name}
        </button>
        <State row={row} status={status} />
      </th>
      <td class="number" data-head="log">
        {row.log === null ? "" : exact(row.log)}
      </td>
      <td class="number" data-head="calls">
        {row.calls === null ? "" : exact(row.calls)}
      </td>
      <StreamCells of={name} row={row} streams={streams} />
    </tr>
  );
}

function State({ row, status }: { row: Row; status: number }) {
  const word = statusLabel(status);
  if (status !== Status.Up) return <span class={`status ${word}`}>{word}</span>;
  if (!row.member) return <span class="status">not a member</span>;
  if (row.service !== "online") return <span class="status paused">{row.service}</span>;
  if (row.silent) return <span class="status">started</span>;
  return <span class="status up">up</span>;
}

function NoReplicas({ model }: { model: RunModel }) {
  const why = model.aggregated
    ? "This run is so large that its peers are aggregated into groups, so per-peer metrics are not tracked."
    : "No peer in this run has reported replication progress. Run a store experiment to use this view.";
  return (
    <p class="empty" data-testid="no-replicas">
      {why}
    </p>
  );
}

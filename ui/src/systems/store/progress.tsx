// The table of a store's replicas: progress, availability and spares.

import { sentenceOf } from "../../api/client";
import { showError } from "../../frame/toast";
import { columnsOf, StreamCells, StreamHeaders } from "../replicas/streams";
import { services } from "../services/state";
import { type Availability, stores as api } from "./api";
import type { StoreRow, StoreState } from "./model";
import { addCommand, detailText, spareText, statusText } from "./text";

export interface Props {
  address: string;
  now: StoreState;
  /** Polls the store immediately. */
  refresh: () => void;
  live: boolean;
}

export function Progress(props: Props) {
  const { now } = props;
  const members = now.rows.filter(({ member }) => member);
  const spares = now.rows.filter(({ member }) => !member);
  return (
    <table class="replicas-table store-table progress" aria-label="Replica progress">
      <colgroup>
        <col class="column-name" />
        <col class="column-switch" />
      </colgroup>
      <thead>
        <tr>
          <th scope="col">Replica</th>
          <th scope="col">Availability</th>
          <StreamHeaders streams={now.streams} />
        </tr>
      </thead>
      <tbody>
        {members.map((row) => (
          <ProgressRow key={row.peer} row={row} {...props} />
        ))}
      </tbody>
      {spares.length > 0 && (
        <tbody class="spares" aria-label="Spares">
          {spares.map((row) => (
            <SpareRow key={row.peer} row={row} {...props} />
          ))}
        </tbody>
      )}
    </table>
  );
}

function ProgressRow({ row, ...props }: Props & { row: StoreRow }) {
  const { now } = props;
  return (
    <tr
      class="store-row"
      data-testid={`replica-${row.peer}`}
      data-standing={row.state}
      data-reached={row.reached}
      data-away={!row.reached}
      data-service={row.service}
      data-held={row.cells.map(({ held }) => held).join()}
      data-executed={row.cells.map(({ executed }) => executed).join()}
    >
      <th scope="row">
        <Name row={row} now={now} />
      </th>
      <td>
        <Switch row={row} {...props} />
      </td>
      <StreamCells of={String(row.peer)} row={row} streams={now.streams} />
    </tr>
  );
}

/** A spare has no progress to show, so its row shows the command that adds it. */
function SpareRow({ row, now, address }: Props & { row: StoreRow }) {
  return (
    <tr
      class="store-row"
      data-testid={`replica-${row.peer}`}
      data-standing={row.state}
      data-reached={row.reached}
    >
      <th scope="row">
        <span class="store-name">
          replica {row.peer}
          <span class="standing" data-standing={row.state}>
            {statusText(row)}
          </span>
        </span>
      </th>
      <td colSpan={1 + columnsOf(now.streams)}>
        {spareText(row)}
        {row.reached && row.fenced && (
          <>
            : <code>{addCommand(row.peer, address, services.value ?? [])}</code>
          </>
        )}
      </td>
    </tr>
  );
}

function Name({ row, now }: { row: StoreRow; now: StoreState }) {
  const aside = detailText(row, now.at, now.primary);
  return (
    <>
      <span class="store-name">
        replica {row.peer}
        <span class="standing" data-standing={row.state}>
          {statusText(row)}
        </span>
      </span>
      {aside && (
        <span
          class="store-aside quiet number"
          title={row.peer === now.primary ? "The primary orders forced updates" : undefined}
        >
          {aside}
        </span>
      )}
    </>
  );
}

const SERVICES: [Availability, string, string][] = [
  ["online", "Online", "Serves calls"],
  ["offline", "Offline", "Serves no calls, but still gossips"],
  ["overloaded", "Overloaded", "Rejects calls as overloaded"],
  ["isolated", "Isolated", "Is cut off from the other replicas"],
];

function Switch({ address, row, refresh, live }: Props & { row: StoreRow }) {
  const change = async (service: Availability) => {
    try {
      await api.switch(address, row.peer, service);
    } catch (error) {
      showError(sentenceOf(error));
    }
    refresh();
  };
  return (
    <fieldset class="segments" aria-label={`Availability of replica ${row.peer}`}>
      {SERVICES.map(([service, text, what]) => (
        <button
          type="button"
          key={service}
          title={what}
          data-text={text}
          data-testid={`replica-${row.peer}-${service}`}
          aria-pressed={row.reached && row.service === service}
          disabled={!row.reached || !live}
          onClick={() => void change(service)}
        >
          {text}
        </button>
      ))}
    </fieldset>
  );
}

// Shows the peers' logs side by side. Equal entries share a colour, and committed entries are solid.

import { isDown, roleLabel } from "../model/caption";
import { byTitle, type Log } from "../model/published";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { type Column, columnsOf, lastIndex } from "./columns";
import { PeerCell } from "./tables";

export function Logs({ model }: { model: RunModel }) {
  watchRun();
  return byTitle(model.published.logs).map(([title, logs]) => (
    <SideBySide key={title} {...{ model, title }} logs={[...logs].sort(([a], [b]) => a - b)} />
  ));
}

const range = ({ first, last }: Pick<Column, "first" | "last">) =>
  first === last ? String(first) : `${first}–${last}`;

/** The number of colours for log entries in failure.css. */
const COLORS = 7;

/**
 * Picks an entry's colour so that consecutive numbers, such as terms, look different. `colour_of` in
 * crates/trace/src/report/failure/views.rs picks the same for the Failure view.
 */
function colorClass(text: string): string {
  const hash = [...text].reduce(
    (sum, letter) => (sum * 31 + (letter.codePointAt(0) ?? 0)) % 9973,
    0,
  );
  return `term-${(/^\d{1,9}$/.test(text) ? Number(text) : hash) % COLORS}`;
}

interface Props {
  model: RunModel;
  title: string;
  logs: [peer: number, log: Log][];
}

function SideBySide({ model, title, logs }: Props) {
  const columns = columnsOf(logs.map(([, log]) => log));
  const diverging = columns.filter((column) => column.diverges);
  const [first, last] = [diverging[0]?.first, diverging.at(-1)?.last];
  return (
    <section class="logs" data-testid="logs">
      <h3>
        {title}
        {first !== undefined && last !== undefined && (
          <span class="diverges" data-testid="logs-diverge">
            The logs diverge at {first === last ? "index" : "indices"} {range({ first, last })}
          </span>
        )}
        <span class="grow" />
        <span class="quiet">Dashed entries are not known to be committed</span>
      </h3>
      <div class="logs-scroll">
        <table>
          <thead>
            <tr>
              <th scope="col" colSpan={2} class="quiet">
                peer
              </th>
              <th scope="col">commit</th>
              {columns.map((column) => (
                <th scope="col" key={column.first} class={column.diverges ? "diverges" : ""}>
                  {range(column)}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {logs.map(([peer, log], row) => (
              <tr
                key={peer}
                class={isDown(model, peer) ? "down" : ""}
                data-testid={`log-${peer}`}
                data-last={lastIndex(log)}
              >
                <PeerCell model={model} peer={peer} />
                <td class="role">{isDown(model, peer) ? "down" : roleLabel(model, peer)}</td>
                <td class="number commit">{log.committed}</td>
                {columns.map((column) => (
                  <Entry key={column.first} column={column} text={column.texts[row]} log={log} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Entry({ column, text, log }: { column: Column; text: string | undefined; log: Log }) {
  if (text === undefined) return <td />;
  const state = column.last <= log.committed ? "committed" : "uncommitted";
  return (
    <td
      class={`log-entry ${colorClass(text)} ${state} ${column.diverges ? "diverges" : ""}`}
      title={`${range(column)}: ${text}, ${state}`}
      data-first={column.first}
      data-last={column.last}
    >
      {text}
    </td>
  );
}

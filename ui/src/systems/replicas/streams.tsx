// The update streams in a table of replicas: one column each, or a single shared column if there are many.

import { plural } from "../../text/format";
import { ReplicaBar } from "./bar";
import type { Cell, Row, UpdateStream } from "./model";
import { cellSentence, streamName, streamTitle } from "./text";

/**
 * Maximum number of stream columns; more leave no room for the bars. Disk losses and membership changes add streams.
 */
const COLUMNS_MAX = 5;

/** Returns the number of table columns that the streams occupy. */
export function columnsOf(lines: readonly UpdateStream[]): number {
  return lines.length > COLUMNS_MAX ? 1 : Math.max(1, lines.length);
}

const NOTHING: Cell = { held: 0, executed: 0 };

export function StreamHeaders({ lines }: { lines: readonly UpdateStream[] }) {
  if (lines.length === 0) return <th scope="col">updates</th>;
  if (lines.length > COLUMNS_MAX)
    return (
      <th scope="col">
        {plural(lines.length, "update stream")}, by origin replica and incarnation
      </th>
    );
  return lines.map((line) => (
    <th scope="col" key={line.slot}>
      {streamTitle(line)}
    </th>
  ));
}

/** Returns the text to show instead of bars, or null if there are bars. */
function insteadOfBars(
  { member, silent, cells }: Row,
  lines: readonly UpdateStream[],
): string | null {
  if (!member) return cells.some(({ held }) => held > 0) ? "removed from the store" : "spare";
  if (silent) return "no report yet";
  return lines.length === 0 ? "none yet" : null;
}

interface Props {
  /** The replica's label. */
  of: string;
  row: Row;
  lines: readonly UpdateStream[];
}

/** A replica's progress in each stream. */
export function StreamCells({ of, row, lines }: Props) {
  const instead = insteadOfBars(row, lines);
  if (instead)
    return (
      <td class="quiet" colSpan={columnsOf(lines)}>
        {instead}
      </td>
    );
  const isMany = lines.length > COLUMNS_MAX;
  const bars = lines.map((line, i) => {
    const cell = row.cells[i] ?? NOTHING;
    const bar = (
      <ReplicaBar
        cell={cell}
        most={line.most}
        label={`Replica ${of}, ${streamTitle(line)}: ${cellSentence(cell, line.most)}`}
        name={isMany ? streamName(line) : undefined}
      />
    );
    if (isMany) return <li key={line.slot}>{bar}</li>;
    return (
      <td key={line.slot} data-head={streamTitle(line)}>
        {bar}
      </td>
    );
  });
  if (!isMany) return bars;
  return (
    <td>
      <ul class="replica-lines" aria-label={`Progress of replica ${of} in each update stream`}>
        {bars}
      </ul>
    </td>
  );
}

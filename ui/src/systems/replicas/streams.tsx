// The update streams in a table of replicas: one column each, or a single shared column if there are many.

import { plural } from "../../text/format";
import { ReplicaBar } from "./bar";
import type { Cell, Row, UpdateStream } from "./model";
import { cellSentence, streamName, streamTitle } from "./text";

/** Maximum number of per-stream columns. More would leave no room for the bars. */
const COLUMNS_MAX = 5;

export function columnsOf(streams: readonly UpdateStream[]): number {
  return streams.length > COLUMNS_MAX ? 1 : Math.max(1, streams.length);
}

const NOTHING: Cell = { held: 0, executed: 0 };

export function StreamHeaders({ streams }: { streams: readonly UpdateStream[] }) {
  if (streams.length === 0) return <th scope="col">updates</th>;
  if (streams.length > COLUMNS_MAX)
    return (
      <th scope="col">
        {plural(streams.length, "update stream")}, by origin replica and incarnation
      </th>
    );
  return streams.map((stream) => (
    <th scope="col" key={stream.slot}>
      {streamTitle(stream)}
    </th>
  ));
}

/** Returns the text to show instead of a replica's progress bars, or null to show the bars. */
function insteadOfBars(
  { member, silent, cells }: Row,
  streams: readonly UpdateStream[],
): string | null {
  if (!member) return cells.some(({ held }) => held > 0) ? "removed from the store" : "spare";
  if (silent) return "no report yet";
  return streams.length === 0 ? "none yet" : null;
}

interface Props {
  /** The replica's label. */
  of: string;
  row: Row;
  streams: readonly UpdateStream[];
}

export function StreamCells({ of, row, streams }: Props) {
  const instead = insteadOfBars(row, streams);
  if (instead)
    return (
      <td class="quiet" colSpan={columnsOf(streams)}>
        {instead}
      </td>
    );
  const isMany = streams.length > COLUMNS_MAX;
  const bars = streams.map((stream, i) => {
    const cell = row.cells[i] ?? NOTHING;
    const bar = (
      <ReplicaBar
        cell={cell}
        most={stream.most}
        label={`Replica ${of}, ${streamTitle(stream)}: ${cellSentence(cell, stream.most)}`}
        name={isMany ? streamName(stream) : undefined}
      />
    );
    if (isMany) return <li key={stream.slot}>{bar}</li>;
    return (
      <td key={stream.slot} data-head={streamTitle(stream)}>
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

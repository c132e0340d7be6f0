// Published tables: a row for each peer, with named columns or with a column for each other peer.

import { kindColor } from "../graph/colors";
import { isDown } from "../model/caption";
import type { Table } from "../model/published";
import type { RunModel } from "../model/run";
import { matrixSlot } from "../state/colors";
import { watchRun } from "../state/open-run";
import { theme } from "../state/preferences";
import { updateRoute } from "../state/route";
import { exact } from "../text/format";

/** Maximum number of peers that publish tables. Higher-numbered peers do not. */
const PEERS_MAX = 100;
const MATRIX_PX = 240;

interface Props {
  model: RunModel;
  table: Table;
}

export function PeerCell({ model, peer }: { model: RunModel; peer: number }) {
  return (
    <th scope="row">
      <button type="button" class="row-button number" onClick={() => updateRoute({ peer })}>
        {model.peers.label(peer)}
      </button>
    </th>
  );
}

function Cut({ model }: { model: RunModel }) {
  if (model.size <= PEERS_MAX) return null;
  return (
    <p class="quiet">
      The first {PEERS_MAX} of {exact(model.size)} peers
    </p>
  );
}

export function PeerTable({ model, table }: Props) {
  watchRun();
  const rows = [...table].sort(([a], [b]) => a - b);
  const columns = [...new Set(rows.flatMap(([, cells]) => [...cells.keys()]))].sort();
  return (
    <div class="dock-body">
      <table class="peer-table" data-testid="table">
        <thead>
          <tr>
            {["peer", ...columns].map((column) => (
              <th scope="col" key={column}>
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([peer, cells]) => (
            <tr key={peer} class={isDown(model, peer) ? "down" : ""}>
              <PeerCell model={model} peer={peer} />
              {columns.map((column) => (
                <td key={column}>{cells.get(column)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <Cut model={model} />
    </div>
  );
}

/** A peer-by-peer matrix. The most common value is drawn pale, and the other values are also listed as text. */
export function Matrix({ model, table }: Props) {
  watchRun();
  const size = Math.min(model.size, PEERS_MAX);
  const cells = [...table]
    .filter(([peer]) => !isDown(model, peer))
    .flatMap(([peer, row]) => [...row].map(([of, value]) => ({ peer, of: Number(of), value })))
    .filter(({ of }) => of >= 1 && of <= size);
  const groups = [...Map.groupBy(cells, (cell) => cell.value)].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  const color = (value: string) => kindColor(matrixSlot(model, value), theme.value === "dark");
  const step = MATRIX_PX / size;
  const ticks = Array.from({ length: size }, (_, i) => i + 1).filter(
    (peer) => peer === 1 || peer % Math.ceil(18 / step) === 0,
  );
  return (
    <div class="dock-body" data-testid="matrix">
      <p class="quiet">Each row is one peer's view of the others.</p>
      <svg
        class="matrix"
        viewBox={`-20 -14 ${MATRIX_PX + 24} ${MATRIX_PX + 16}`}
        aria-hidden="true"
      >
        {ticks.map((peer) => (
          <g key={peer}>
            <text x={(peer - 0.5) * step} y={-4} text-anchor="middle">
              {peer}
            </text>
            <text x={-4} y={(peer - 0.5) * step + 3} text-anchor="end">
              {peer}
            </text>
          </g>
        ))}
        {groups.map(([value, group], rank) => (
          <g key={value} fill={color(value)} opacity={rank === 0 ? 0.3 : 1} data-value={value}>
            {group.map(({ peer, of }) => (
              <rect
                key={`${peer} ${of}`}
                {...{ x: (of - 1) * step, y: (peer - 1) * step }}
                {...{ width: step * 0.9, height: step * 0.9 }}
              >
                <title>{`Peer ${peer} on peer ${of}: ${value}`}</title>
              </rect>
            ))}
          </g>
        ))}
      </svg>
      {groups.map(([value, group], rank) => (
        <p key={value} data-testid={`matrix-${value}`} data-count={group.length}>
          <i class="swatch" style={{ background: color(value), opacity: rank === 0 ? 0.3 : 1 }} />{" "}
          <strong>{value}</strong> <span class="quiet">{exact(group.length)}</span>
          {rank > 0 && `: ${describeCells(group)}`}
        </p>
      ))}
      <Cut model={model} />
    </div>
  );
}

/**
 * Lists matrix cells, grouped by the peer that they describe and naming the peers that reported
 * them: "peer 7 (by 2, 3), peer 9 (by 12 peers)".
 */
function describeCells(cells: { peer: number; of: number }[]): string {
  const subjects = [...Map.groupBy(cells, (cell) => cell.of)].sort(([a], [b]) => a - b);
  const parts = subjects.slice(0, 4).map(([of, by]) => {
    const peers = by.map((cell) => cell.peer).sort((a, b) => a - b);
    return `peer ${of} (by ${peers.length > 4 ? `${peers.length} peers` : peers.join(", ")})`;
  });
  return parts.join(", ") + (subjects.length > 4 ? ` and ${subjects.length - 4} more` : "");
}

// The table of a Compose file's search: what each fault does to each service.

import { useState } from "preact/hooks";
import type { FaultRow, FaultTable } from "../api/jobs";
import { outOf, plural } from "../text/format";
import "../../../crates/trace/src/report/effects.css";

interface Props {
  of: FaultTable;
  /** Runs a row again, and opens one of its services. */
  replay: (fault: string, peer: number | null) => Promise<void>;
}

const showsFailure = (row: FaultRow) => row.cells.some((it) => it.effect === "never_recovers");

export function FaultTableView({ of, replay }: Props) {
  const [onlyFailing, setOnlyFailing] = useState(false);
  const [starting, setStarting] = useState<string | null>(null);
  const failing = of.rows.filter((row) => row.failure !== null);
  const pick = async (row: FaultRow, column: number) => {
    if (starting) return;
    setStarting(`${row.fault} ${column}`);
    await replay(row.fault, of.peers[column] ?? null);
    setStarting(null);
  };
  return (
    <section class="fault-table" data-testid="fault-table" aria-busy={starting !== null}>
      <h2>What each fault does to each service</h2>
      <p>
        {outOf(failing.length, of.rows.length, "row")} failed
        {of.untried.length > 0 && `; ${plural(of.untried.length, "more row")} not tried`}. Click a
        cell to replay its row and open that service.
        {failing.length > 0 && (
          <label>
            <input
              type="checkbox"
              data-testid="only-failing"
              checked={onlyFailing}
              onChange={() => setOnlyFailing(!onlyFailing)}
            />
            Only failing rows
          </label>
        )}
      </p>
      <ul class="effects-legend">
        {of.legend.map((sentence) => (
          <li key={sentence}>{sentence}</li>
        ))}
      </ul>
      <table class="effects">
        <thead>
          <tr>
            <th scope="col">fault</th>
            {of.services.map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        {(onlyFailing ? failing : of.rows).map((row) => (
          <tbody key={row.fault} data-fault={row.fault}>
            <tr>
              <th scope="row">{row.fault}</th>
              {row.cells.map((cell, column) => (
                <td key={of.services[column]} data-effect={cell.effect}>
                  <button
                    type="button"
                    title={`Replay “${row.fault}” and open ${of.services[column]}`}
                    onClick={() => void pick(row, column)}
                  >
                    {starting === `${row.fault} ${column}` ? "starting…" : cell.text}
                  </button>
                </td>
              ))}
            </tr>
            {row.failure !== null && !showsFailure(row) && (
              <tr class="row-failure">
                <td />
                <td colSpan={of.services.length}>fails: {row.failure}</td>
              </tr>
            )}
          </tbody>
        ))}
      </table>
    </section>
  );
}

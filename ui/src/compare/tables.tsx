// Tables of the compared runs' totals and of the parameters that differ.

import type { Comparison, Total } from "../api/analysis";
import { inUnit } from "../plot/units";
import { significant } from "../text/format";
import { runLetter } from "./run-styles";

function cell(value: number | null, unit: string): string {
  return value === null ? "–" : inUnit(value, unit);
}

function Ratio({ of, index }: { of: Total; index: number }) {
  const ratio = of.ratios[index] ?? null;
  if (index === 0 || ratio === null) return null;
  return <span class="quiet"> ×{significant(ratio)}</span>;
}

export function Totals({ of }: { of: Comparison }) {
  return (
    <section>
      <h2>Totals and ratios to run A</h2>
      <table class="figures-table" data-testid="compare-totals">
        <thead>
          <tr>
            <th scope="col" />
            {of.runs.map((run, index) => (
              <th scope="col" key={run.id}>
                {runLetter(index)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {of.totals.map((total) => (
            <tr key={total.name} data-total={total.name}>
              <th scope="row">{total.name}</th>
              {total.values.map((value, index) => (
                <td key={of.runs[index]?.id} class="number" data-value={value}>
                  {cell(value, total.unit)}
                  <Ratio of={total} index={index} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function formatValue(value: unknown): string {
  if (value === null || value === undefined) return "–";
  return typeof value === "string" ? value : JSON.stringify(value);
}

export function DifferingParameters({ of }: { of: Comparison }) {
  if (of.parameters.length === 0)
    return <p class="quiet">The runs have the same parameters and settings.</p>;
  return (
    <section>
      <h2>Parameters that differ</h2>
      <table class="figures-table" data-testid="compare-parameters">
        <thead>
          <tr>
            <th scope="col" />
            {of.runs.map((run, index) => (
              <th scope="col" key={run.id}>
                {runLetter(index)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {of.parameters.map(({ name, values }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              {values.map((value, index) => (
                <td key={of.runs[index]?.id} class="number">
                  {formatValue(value)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

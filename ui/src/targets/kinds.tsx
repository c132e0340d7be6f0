// The table of message and byte counts by kind.

import { kindColor } from "../graph/colors";
import { measuredBytes, measuresLoss } from "../model/message-metrics";
import type { RunModel } from "../model/run";
import { kindSlots } from "../state/colors";
import { watchRun } from "../state/open-run";
import { theme } from "../state/preferences";
import { exact } from "../text/format";

export function Kinds({ model }: { model: RunModel }) {
  watchRun();
  const { messages } = model.run;
  const dark = theme.value === "dark";
  return (
    <table class="kinds">
      <thead>
        <tr>
          <th scope="col">Messages</th>
          <th scope="col" class="number">
            sent
          </th>
          <th scope="col" class="number">
            bytes
          </th>
        </tr>
      </thead>
      <tbody>
        {model.kinds.map((name, kind) => {
          const of = model.kindCounts[kind];
          return of ? (
            <tr key={name}>
              <th scope="row">
                <i
                  class="swatch"
                  style={{ background: kindColor(kindSlots(model)[kind] ?? kind, dark) }}
                />{" "}
                {name || "message"}
              </th>
              <td class="number">{exact(of.sent)}</td>
              <td class="number">{measuredBytes(model.present, of.bytes)}</td>
            </tr>
          ) : null;
        })}
      </tbody>
      <tfoot>
        <tr>
          <th scope="row">total</th>
          <td class="number">{exact(messages.sent)}</td>
          <td class="number">{measuredBytes(model.present, messages.bytes)}</td>
        </tr>
        <tr>
          <th scope="row" class="quiet">
            lost
          </th>
          <td class="number quiet">
            {measuresLoss(model.present) ? exact(messages.dropped) : "not measured"}
          </td>
          <td />
        </tr>
      </tfoot>
    </table>
  );
}

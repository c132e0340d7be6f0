// Lists the operations up to the cursor with their time spans. Selecting one draws its hops in the graph.

import { VirtualList } from "../frame/virtual-list";
import { peerName } from "../model/hosts";
import type { Operation } from "../model/published";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { route, updateRoute } from "../state/route";
import { exact, plural, span } from "../text/format";
import { formatDebugText } from "../text/values";

const ROW_PX = 40;

const latency = ({ invoked, completed }: Operation) => (completed ? completed[1] - invoked[1] : 0);

export function resultText({ completed, failed, result }: Operation): string {
  if (!completed) return "no reply";
  return failed && result !== "fail" ? `failed: ${result}` : formatDebugText(result);
}

export function Operations({ model }: { model: RunModel }) {
  watchRun();
  const { operations, operationsTotal: total } = model.published;
  const selected = model.published.operationOf(route.value.at === "run" ? route.value.event : null);
  const longest = Math.max(1e-9, ...operations.map(latency));
  const row = (index: number) => {
    const operation = operations[index];
    if (!operation) return null;
    return (
      <li key={operation.position}>
        <button
          type="button"
          class={`operation ${operation.failed ? "failed" : ""}`}
          data-testid="operation"
          data-event={(operation.completed ?? operation.invoked)[0]}
          aria-current={operation === selected}
          title={`${formatDebugText(operation.text)} → ${resultText(operation)}`}
          onClick={() => updateRoute({ event: (operation.completed ?? operation.invoked)[0] })}
        >
          <span class="operation-text">
            <span class="quiet number">#{operation.id}</span> {formatDebugText(operation.text)}{" "}
            <span class="quiet">→</span> {resultText(operation)}
          </span>
          <span class="quiet number">
            {peerName(model, operation.peer)} at {span(operation.invoked[1])}
            {operation.completed && `, took ${span(latency(operation))}`}
          </span>
          <i style={{ width: `${(100 * latency(operation)) / longest}%` }} />
        </button>
      </li>
    );
  };
  return (
    <div class="operations">
      <p class="quiet" data-testid="operations-total" data-total={total}>
        {total > operations.length && `The last ${exact(operations.length)} of `}
        {plural(total, "operation")}
      </p>
      <VirtualList count={operations.length} height={ROW_PX} label="Operations" row={row} />
    </div>
  );
}

// Lists the operations up to the cursor with their time spans. Selecting one draws its hops in the graph.

import { VirtualList } from "../frame/virtual-list";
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
    const it = operations[index];
    if (!it) return null;
    return (
      <li key={it.position}>
        <button
          type="button"
          class={`operation ${it.failed ? "failed" : ""}`}
          data-testid="operation"
          data-event={(it.completed ?? it.invoked)[0]}
          aria-current={it === selected}
          title={`${formatDebugText(it.text)} → ${resultText(it)}`}
          onClick={() => updateRoute({ event: (it.completed ?? it.invoked)[0] })}
        >
          <span class="operation-text">
            {formatDebugText(it.text)} <span class="quiet">→</span> {resultText(it)}
          </span>
          <span class="quiet number">
            peer {model.peers.label(it.peer)} at {span(it.invoked[1])}
            {it.completed && `, took ${span(latency(it))}`}
          </span>
          <i style={{ width: `${(100 * latency(it)) / longest}%` }} />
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

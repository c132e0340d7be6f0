// The operations up to the cursor, each with its span. Selecting one draws its hops in the graph.

import { Rows } from "../frame/rows";
import type { Operation } from "../model/published";
import type { Bench } from "../model/run";
import { watchRun } from "../state/bench";
import { adjust, route } from "../state/route";
import { exact, plural, span } from "../words/format";
import { rendered } from "../words/values";

const ROW_PX = 40;

const latency = ({ invoked, completed }: Operation) => (completed ? completed[1] - invoked[1] : 0);

export function resultWords({ completed, failed, result }: Operation): string {
  if (!completed) return "no reply";
  return failed && result !== "fail" ? `failed: ${result}` : rendered(result);
}

export function Operations({ bench }: { bench: Bench }) {
  watchRun();
  const { operations, operationsTotal: total } = bench.published;
  const selected = bench.published.operationOf(route.value.at === "run" ? route.value.event : null);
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
          title={`${rendered(it.text)} → ${resultWords(it)}`}
          onClick={() => adjust({ event: (it.completed ?? it.invoked)[0] })}
        >
          <span class="operation-text">
            {rendered(it.text)} <span class="quiet">→</span> {resultWords(it)}
          </span>
          <span class="quiet number">
            peer {bench.peers.label(it.peer)} at {span(it.invoked[1])}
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
      <Rows count={operations.length} height={ROW_PX} label="Operations" row={row} />
    </div>
  );
}

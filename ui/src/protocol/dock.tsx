// The panel beside the graph. It shows the NAT types or one of the protocol's published views.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Nats } from "../inspector/nat";
import { hasNats } from "../model/nat";
import { byTitle } from "../model/published";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { Operations } from "./operations";
import { Matrix, PeerTable } from "./tables";

type Panel = [title: string, content: ComponentChildren];

export function Dock({ model }: { model: RunModel }) {
  watchRun();
  const [chosen, choose] = useState(0);
  const { matrices, tables, operationsTotal } = model.published;
  const panels: Panel[] = [];
  if (hasNats(model) && !model.aggregated) panels.push(["NATs", <Nats model={model} />]);
  for (const [title, table] of byTitle(matrices))
    panels.push([title, <Matrix {...{ model, table }} />]);
  for (const [title, table] of byTitle(tables))
    panels.push([title, <PeerTable {...{ model, table }} />]);
  if (operationsTotal > 0) panels.push(["Operations", <Operations model={model} />]);
  const shown = panels[chosen] ?? panels[0];
  if (!shown) return null;
  return (
    <aside class="dock" aria-label={shown[0]}>
      <div class="dock-tabs" role="tablist">
        {panels.map((panel, i) => (
          <button
            type="button"
            role="tab"
            class="tab"
            key={i}
            aria-selected={panel === shown}
            onClick={() => choose(i)}
          >
            {panel[0]}
          </button>
        ))}
      </div>
      {shown[1]}
    </aside>
  );
}

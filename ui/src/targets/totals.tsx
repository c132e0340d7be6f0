// Totals per target: the number of peers that have met it, and their combined progress.

import { Status } from "../model/peers";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { exact, percent } from "../text/format";
import { metText } from "../text/sentences";
import { Bar } from "./bar";

export function Totals({ model }: { model: RunModel }) {
  watchRun();
  const names = Object.keys(model.run.targets);
  if (names.length === 0)
    return (
      <p class="quiet">
        No peer has reported a target yet. A protocol reports one with cx.progress.
      </p>
    );
  const sums = sumsOf(model);
  return (
    <ul class="totals" aria-label="Targets">
      {names.map((name) => (
        <Total key={name} name={name} model={model} sum={sums.get(name)} />
      ))}
    </ul>
  );
}

interface Sum {
  current: number;
  goal: number;
}

function Total({ name, model, sum }: { name: string; model: RunModel; sum: Sum | undefined }) {
  const { met, peers } = model.run.targets[name] ?? { met: 0, peers: 0 };
  const down = model.peers.statusCount[Status.Crashed] ?? 0;
  const share = sum && sum.goal > 0 ? sum.current / sum.goal : met / Math.max(1, peers);
  return (
    <li class="total" data-testid={`target-row-${name}`} data-met={met} data-peers={peers}>
      <div class="total-words">
        <strong>{name}</strong>
        <span class="number">{metText({ met, peers }, down)}</span>
        {sum && sum.goal > 0 && (
          <span class="number quiet">
            {exact(sum.current)} of {exact(sum.goal)}
          </span>
        )}
        <span class="number total-share">{percent(share)}</span>
      </div>
      <Bar share={share} label={name} />
    </li>
  );
}

function sumsOf(model: RunModel): Map<string, Sum> {
  const sums = new Map<string, Sum>();
  const add = (name: string | undefined, current: number, goal: number) => {
    if (name === undefined) return;
    const sum = sums.get(name) ?? { current: 0, goal: 0 };
    sum.current += Math.min(current, goal);
    sum.goal += goal;
    sums.set(name, sum);
  };
  if (model.aggregated) {
    // A group reports one sum over all targets, so it is meaningful only if there is one target.
    if (model.targets.length === 1)
      for (const group of model.groups.list)
        if (group) add(model.targets[0], group.current, group.goal);
    return sums;
  }
  for (let id = 1; id <= model.peers.size; id++)
    for (const [target, current, goal] of model.peers.targets(id))
      add(model.targets[target], current, goal);
  return sums;
}

// The targets table for very large runs, with one row per group of peers.

import { VirtualList } from "../frame/virtual-list";
import { groupProgress } from "../model/groups";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { exact } from "../text/format";
import { Bar } from "./bar";

const ROW_PX = 28;

export function GroupTable({ model }: { model: RunModel }) {
  watchRun();
  const { groups } = model;
  return (
    <div class="table" style={{ "--targets": 1 }}>
      <div class="table-head">
        <span>Peers</span>
        <span>Status</span>
        <span>{model.targets.join(", ")}</span>
      </div>
      <VirtualList
        count={groups.list.length}
        height={ROW_PX}
        label="Groups of peers"
        testid="group-rows"
        row={(i) => {
          const group = groups.list[i];
          const [first, last] = groups.range(i);
          if (!group) return null;
          return (
            <li class="table-row" key={i}>
              <span class="number">
                {exact(first)}–{exact(last)}
              </span>
              <span class="number">
                {exact(group.up)} up · {exact(group.done)} done
              </span>
              <span class="bar-cell">
                <Bar share={groupProgress(group)} label={`Peers ${first} to ${last}`} />
                <span class="number">
                  {exact(group.met)} of {exact(group.peers)}
                </span>
              </span>
            </li>
          );
        }}
      />
    </div>
  );
}

// Inspector panel for a group, in runs too large to show individual peers.

import { groupProgress } from "../model/groups";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { Bar } from "../targets/bar";
import { exact } from "../text/format";
import { PeerFaultControls } from "./fault-controls";
import { StateSection } from "./state";

export function GroupPanel({ model, peer }: { model: RunModel; peer: number }) {
  watchRun();
  const index = model.groups.of(peer);
  const group = model.groups.list[index];
  const [first, last] = model.groups.range(index);
  if (!group) return <p class="panel-note">No data for this group yet.</p>;
  return (
    <>
      <p>
        Peers {exact(first)} to {exact(last)}
      </p>
      <Bar share={groupProgress(group)} label="Targets of this group" />
      <dl class="facts">
        <dt>peers</dt>
        <dd class="number">{exact(group.peers)}</dd>
        <dt>up</dt>
        <dd class="number">{exact(group.up)}</dd>
        <dt>done</dt>
        <dd class="number">{exact(group.done)}</dd>
        <dt>targets met</dt>
        <dd class="number">{exact(group.met)}</dd>
        <dt>total</dt>
        <dd class="number">
          {exact(group.current)}/{exact(group.goal)}
        </dd>
      </dl>
      <PeerFaultControls peers={[peer]} model={model} />
      <StateSection model={model} id={peer} />
    </>
  );
}

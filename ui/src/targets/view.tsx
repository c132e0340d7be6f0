// The targets view: overall progress, progress per peer, and message totals.

import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { GroupTable } from "./groups";
import { Kinds } from "./kinds";
import { PeerTable } from "./table";
import { Totals } from "./totals";

export function TargetsView({ model }: { model: RunModel }) {
  watchRun();
  return (
    <div class="targets">
      <div class="targets-head">
        <Totals model={model} />
        <Kinds model={model} />
      </div>
      {model.aggregated ? <GroupTable model={model} /> : <PeerTable model={model} />}
    </div>
  );
}

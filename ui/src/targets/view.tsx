// The targets view: overall progress, progress per peer, and message totals.

import type { Bench } from "../model/run";
import { watchRun } from "../state/bench";
import { GroupTable } from "./groups";
import { Kinds } from "./kinds";
import { PeerTable } from "./table";
import { Totals } from "./totals";

export function TargetsView({ bench }: { bench: Bench }) {
  watchRun();
  return (
    <div class="targets">
      <div class="targets-head">
        <Totals bench={bench} />
        <Kinds bench={bench} />
      </div>
      {bench.aggregated ? <GroupTable bench={bench} /> : <PeerTable bench={bench} />}
    </div>
  );
}

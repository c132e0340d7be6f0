// Inspector panel for several peers selected with the lasso.

import { statusLabel } from "../model/peers";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { exact } from "../text/format";
import { PeerFaultControls } from "./fault-controls";

const SHOWN = 60;

export function MultiPeerPanel({ model, peers }: { model: RunModel; peers: number[] }) {
  watchRun();
  const counts = new Map<string, number>();
  for (const peer of peers) {
    const word = statusLabel(model.statusOf(peer));
    counts.set(word, (counts.get(word) ?? 0) + 1);
  }
  return (
    <div data-testid="lasso" data-count={peers.length}>
      <p>{[...counts].map(([word, many]) => `${exact(many)} ${word}`).join(", ")}</p>
      <p class="many">
        {peers.slice(0, SHOWN).map((peer) => (
          <button
            type="button"
            key={peer}
            class="row-button number"
            onClick={() => updateRoute({ peer })}
          >
            {model.peers.label(peer)}
          </button>
        ))}
        {peers.length > SHOWN && <span class="quiet">and {exact(peers.length - SHOWN)} more</span>}
      </p>
      <PeerFaultControls peers={peers} model={model} />
    </div>
  );
}

// Shows the peers' NAT types, and who can reach whom through them.

import { hasNats, natLabel, natOf, PUBLIC, Reach, reachOf } from "../model/nat";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { PeerRow } from "./neighbors";

const peersOf = (model: RunModel) => Array.from({ length: model.size }, (_, i) => i + 1);

/** All peers, grouped by NAT type. */
export function Nats({ model }: { model: RunModel }) {
  watchRun();
  const groups = Map.groupBy(peersOf(model), (peer) => natOf(model, peer));
  return (
    <div class="dock-body nats" data-testid="nats">
      {[...groups].map(([kind, peers]) => {
        const blocked = [...groups.keys()].filter((from) => reachOf(from, kind) === Reach.Never);
        return (
          <section key={kind} class="knows" data-testid={`nat-${kind}`}>
            <dl class="facts">
              <PeerRow name={kind} others={peers} model={model} />
            </dl>
            <p class="quiet">Reachable {reachOf(PUBLIC, kind)}</p>
            {blocked.length > 0 && <p class="lost">Never from {blocked.join(" or ")} NATs</p>}
          </section>
        );
      })}
    </div>
  );
}

/** Shows a peer's NAT type, and groups the other peers by whether they can connect to it. */
export function PeerNat({ model, id }: { model: RunModel; id: number }) {
  if (!hasNats(model)) return null;
  const kind = natOf(model, id);
  const others = model.aggregated ? [] : peersOf(model).filter((peer) => peer !== id);
  const groups = Map.groupBy(others, (peer) => reachOf(natOf(model, peer), kind));
  return (
    <section class="knows" data-testid="peer-nat">
      <h3>
        Reachable from <span class="quiet">{natLabel(model, id)}</span>
      </h3>
      <dl class="facts reach">
        {[...groups].map(([reach, peers]) => (
          <PeerRow key={reach} name={reach} others={peers} model={model} />
        ))}
      </dl>
    </section>
  );
}

// Text alternative to the graph, for screen readers and tests.

import { useEffect, useState } from "preact/hooks";
import { captionOf, roleLabel } from "../model/caption";
import { statusLabel } from "../model/peers";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";

/** Maximum number of peers listed. The targets table shows all of them. */
const LIST_MAX = 200;
/** Number of peers above which the list is refreshed only once per second. */
const EAGER_MAX = 60;

export function PeerList({ model }: { model: RunModel }) {
  const { size } = model.peers;
  if (size > EAGER_MAX) return <SlowList model={model} />;
  watchRun();
  return <List model={model} />;
}

function SlowList({ model }: { model: RunModel }) {
  const [, rerender] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => rerender((n) => n + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return <List model={model} />;
}

function List({ model }: { model: RunModel }) {
  const shown = Math.min(model.peers.size, LIST_MAX);
  return (
    <ul class="unseen" aria-label="Peers" data-testid="peers">
      {Array.from({ length: shown }, (_, i) => i + 1).map((id) => (
        <li
          key={id}
          data-testid={`peer-${id}`}
          data-caption={captionOf(model, id)}
          data-status={statusLabel(model.peers.status[id] ?? 0)}
        >
          {model.caption(id)}, {statusLabel(model.peers.status[id] ?? 0)}
          {roleLabel(model, id) && `, ${roleLabel(model, id)}`}
          {model.peers.done[id] === 1 ? ", done" : ""}
        </li>
      ))}
    </ul>
  );
}

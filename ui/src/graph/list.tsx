// Text alternative to the graph, for screen readers and tests.

import { useEffect, useState } from "preact/hooks";
import { captionOf, roleWords } from "../model/caption";
import { statusWord } from "../model/peers";
import type { Bench } from "../model/run";
import { watchRun } from "../state/bench";

/** Maximum number of peers listed. The targets table shows all of them. */
const LIST_MAX = 200;
/** Lists longer than this are refreshed only once per second. */
const EAGER_MAX = 60;

export function PeerList({ bench }: { bench: Bench }) {
  const { size } = bench.peers;
  if (size > EAGER_MAX) return <SlowList bench={bench} />;
  watchRun();
  return <List bench={bench} />;
}

function SlowList({ bench }: { bench: Bench }) {
  const [, again] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => again((n) => n + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return <List bench={bench} />;
}

function List({ bench }: { bench: Bench }) {
  const shown = Math.min(bench.peers.size, LIST_MAX);
  return (
    <ul class="unseen" aria-label="Peers" data-testid="peers">
      {Array.from({ length: shown }, (_, i) => i + 1).map((id) => (
        <li
          key={id}
          data-testid={`peer-${id}`}
          data-caption={captionOf(bench, id)}
          data-status={statusWord(bench.peers.status[id] ?? 0)}
        >
          {bench.caption(id)}, {statusWord(bench.peers.status[id] ?? 0)}
          {roleWords(bench, id) && `, ${roleWords(bench, id)}`}
          {bench.peers.done[id] === 1 ? ", done" : ""}
        </li>
      ))}
    </ul>
  );
}

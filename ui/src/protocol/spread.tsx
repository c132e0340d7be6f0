// Shows dissemination in a very large run as one ring per hop. A ring's area is proportional to its peer count.

import { mix } from "../graph/colors";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { exact, outOf, percent, span } from "../text/format";

/** Returns whether hop counts are worth showing: fewer than half of the peers are at hop 0. */
export function hasSpread({ spread, size }: RunModel): boolean {
  return spread[0] !== undefined && spread[0][0] < size / 2;
}

export function Spread({ model }: { model: RunModel }) {
  watchRun();
  const { spread, size } = model;
  let reached = 0;
  const hops = spread.map(([peers, first, last], hop) => {
    reached += peers;
    const color = mix("#f0c24b", "#0b6e99", hop / Math.max(8, spread.length - 1));
    return { hop, peers, first, last, color, radius: Math.sqrt(reached / size) };
  });
  const most = Math.max(...hops.map(({ peers }) => peers));
  return (
    <div class="spread" data-testid="spread" data-reached={reached}>
      <figure>
        <svg viewBox="-1.01 -1.01 2.02 2.02" aria-hidden="true">
          <circle class="unreached" r="1" />
          {hops.toReversed().map(({ hop, peers, radius, color }) => (
            <circle key={hop} r={Math.max(radius, 0.006)} fill={color}>
              <title>{`Hop ${hop}: ${exact(peers)}`}</title>
            </circle>
          ))}
        </svg>
        <figcaption>
          <strong>
            {outOf(reached, size, "peer")} reached ({percent(reached / size)})
          </strong>
          <br />
          <span class="quiet">A peer is reached when it first makes progress on a target.</span>
        </figcaption>
      </figure>
      <div class="spread-hops">
        <table class="peer-table">
          <thead>
            <tr>
              <th scope="col">hop</th>
              <th scope="col">peers</th>
              <td />
              <th scope="col">first</th>
              <th scope="col">last</th>
            </tr>
          </thead>
          <tbody>
            {hops.map(({ hop, peers, first, last, color }) => (
              <tr key={hop} data-peers={peers}>
                <th scope="row">{hop}</th>
                <td>{exact(peers)}</td>
                <td class="spread-bar">
                  <i style={{ width: `${(100 * peers) / most}%`, background: color }} />
                </td>
                <td>{span(first)}</td>
                <td>{span(last)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </div>
  );
}

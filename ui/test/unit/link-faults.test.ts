// Tests that isolating a peer and resetting a link leave the network's other faults in force.

import { expect, it } from "vitest";
import type { Fault } from "../../src/api/faults";
import { activeLinkFaults, areApart, isolation, uncutting } from "../../src/model/link-faults";
import { linkStateOf, NetworkHistory } from "../../src/model/network-state";

const SIZE = 4;
const peers = (...numbers: number[]) => ({ numbers });
const planOf = (faults: Fault[]) => faults.map((fault) => ({ at: { secs: 1, nanos: 0 }, fault }));

/** Lists the directed links that drop all messages after these faults. */
function brokenLinks(faults: Fault[]): string {
  const history = new NetworkHistory();
  history.seek({ faults: planOf(faults) }, 1, SIZE);
  const broken: string[] = [];
  for (let from = 1; from <= SIZE; from++)
    for (let to = 1; to <= SIZE; to++) {
      const { apart, cut } = linkStateOf(history.networkState, from, to);
      if (from !== to && (apart || cut)) broken.push(`${from}${to}`);
    }
  return broken.join(" ");
}

it("keeps an isolated peer isolated when another one is", () => {
  const first = isolation([], [1]);
  const active = activeLinkFaults([], 0, [first]);
  expect(brokenLinks([first, isolation(active, [2])])).toBe("12 13 14 21 23 24 31 32 41 42");
  expect([areApart(active, [1, 2], SIZE), areApart(active, [2, 3], SIZE)]).toEqual([true, false]);
});

it("forgets what a heal has ended, and what is still to come", () => {
  const plan = planOf([isolation([], [1])]);
  expect(activeLinkFaults(plan, 1, [])).toHaveLength(1);
  expect(activeLinkFaults(plan, 1, ["heal"])).toEqual([]);
  expect(activeLinkFaults(plan, 0.5, [])).toEqual([]);
});

it("ends the cut of one link only", () => {
  const faults = [isolation([], [4]), { cut: { from: peers(1, 2), to: peers(3), both: true } }];
  const active = activeLinkFaults(planOf(faults), 1, []);
  const after = [...faults, ...uncutting(active, [[1, 3]], SIZE)];
  expect(brokenLinks(after)).toBe("14 23 24 31 32 34 41 42 43");
  expect(uncutting(active, [[1, 2]], SIZE)).toEqual([]);
});

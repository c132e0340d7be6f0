// Tests of runs that record a statechart network.

import { expect, it } from "vitest";
import { pictured, troubleOf } from "../../src/network/remarks";
import { benchOf } from "./bench";
import { line } from "./line";

/** Returns the problem shown for a network with `charts` charts after the given notes. */
function trouble(charts: number, ...remarks: string[]): string | null {
  const bench = benchOf(charts, []);
  Object.assign(bench.run, { mode: "reporter", experiment: "snoop" });
  const lines = remarks.map((name, i) => line({ id: String(i), peer: 0, name, text: `${name}!` }));
  bench.journal.take(lines, 0);
  return troubleOf(bench);
}

it("has room for charts that come later", () => {
  const bench = benchOf(1, []);
  bench.take({ type: "frame", t: 1, peers: [[1, 1, 0, [], [], 0]] });
  bench.take({ type: "frame", t: 2, run: { peers: 3 }, peers: [[3, 1, 0, [], [], 7]] });
  expect([bench.size, bench.run.peers, bench.knows(3), bench.peers.pid[3]]).toEqual([
    3,
    3,
    true,
    7,
  ]);
  expect([...bench.peers.status]).toEqual([0, 1, 0, 1]);
  expect(bench.peers.statusCount.slice(0, 2)).toEqual([1, 2]);
});

it("says what is wrong with a network, until it is right again", () => {
  expect(trouble(0)).toBeNull();
  expect(trouble(0, "refused", "here")).toBe("refused!");
  expect(trouble(2, "here", "refused")).toBeNull();
  expect(trouble(2, "here", "away")).toBe("away!");
  expect(trouble(2, "away", "here")).toBeNull();
});

it("has one picture for all charts, as they talk to each other", () => {
  const bench = benchOf(3, []);
  bench.communities = ["sensor", "thermostat"];
  expect(pictured(bench)).toEqual(["sensor", "thermostat"]);
  Object.assign(bench.run, { mode: "reporter", experiment: "snoop" });
  expect(pictured(bench)).toEqual([]);
});

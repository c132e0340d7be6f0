// Tests of runs that record a statechart network.

import { expect, it } from "vitest";
import { graphedCommunities, networkProblem } from "../../src/systems/chart-network/status";
import { line } from "./log-line";
import { modelOf } from "./run-model";

/** Returns the problem that the UI reports for a statechart network after these trace notes. */
function problemAfter(charts: number, ...notes: string[]): string | null {
  const model = modelOf(charts, []);
  Object.assign(model.run, { mode: "reporter", experiment: "snoop" });
  const lines = notes.map((name, i) => line({ id: String(i), peer: 0, name, text: `${name}!` }));
  model.logBuffer.append(lines, 0);
  return networkProblem(model);
}

it("adds peers for charts that join later", () => {
  const model = modelOf(1, []);
  model.apply({ type: "frame", t: 1, peers: [[1, 1, 0, [], [], 0]] });
  model.apply({ type: "frame", t: 2, run: { peers: 3 }, peers: [[3, 1, 0, [], [], 7]] });
  expect([model.size, model.run.peers, model.hasPeer(3), model.peers.pid[3]]).toEqual([
    3,
    3,
    true,
    7,
  ]);
  expect([...model.peers.status]).toEqual([0, 1, 0, 1]);
  expect(model.peers.statusCount.slice(0, 2)).toEqual([1, 2]);
});

it("reports a network problem until it is resolved", () => {
  expect(problemAfter(0)).toBeNull();
  expect(problemAfter(0, "refused", "here")).toBe("refused!");
  expect(problemAfter(2, "here", "refused")).toBeNull();
  expect(problemAfter(2, "here", "away")).toBe("away!");
  expect(problemAfter(2, "away", "here")).toBeNull();
});

it("draws all charts of a network in one graph", () => {
  const model = modelOf(3, []);
  model.communities = ["sensor", "thermostat"];
  expect(graphedCommunities(model)).toEqual(["sensor", "thermostat"]);
  Object.assign(model.run, { mode: "reporter", experiment: "snoop" });
  expect(graphedCommunities(model)).toEqual([]);
});

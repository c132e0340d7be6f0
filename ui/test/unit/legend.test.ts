// Tests that existing legend entries update as the run advances.

import { h, render } from "preact";
import { afterAll, expect, it, vi } from "vitest";
import { benchOf } from "./bench";
import { Socket, setStage } from "./stage";

afterAll(() => void vi.unstubAllGlobals());

it("counts links that the lab tells after their names", async () => {
  const { run } = benchOf(3, []);
  const body = setStage({ "/api/runs/r1": run });
  const { bench, openRun } = await import("../../src/state/bench");
  const { Legend } = await import("../../src/graph/legend");
  await openRun("r1");
  const known = { ...{ communities: [], kinds: [], targets: [] }, relations: ["successor"] };
  await Socket.last?.say({ type: "hello", run, peers: 3, aggregated: false, ...known });
  if (!bench.value) throw new Error("the run is not open");
  render(h(Legend, { bench: bench.value }), body as unknown as HTMLElement);
  const links = () => body.named("relation-successor")?.attributes.get("data-links");
  expect(links()).toBe("0");
  await Socket.last?.say({ type: "frame", t: 1, related_totals: [[2, 3]] });
  expect(links()).toBe("3");
  await Socket.last?.say({ type: "frame", t: 2, related_totals: [[3, 6]] });
  expect(links()).toBe("6");
});

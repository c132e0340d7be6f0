// Tests that existing legend entries update as the run advances.

import { h, render } from "preact";
import { afterAll, expect, it, vi } from "vitest";
import { transportKinds } from "../../src/graph/settings";
import { Socket, stubBrowser } from "./fake-browser";
import { modelOf } from "./run-model";

afterAll(() => void vi.unstubAllGlobals());

it("updates the legend when relation totals arrive late", async () => {
  const { run } = modelOf(3, []);
  const body = stubBrowser({ "/api/runs/r1": run });
  const { openModel, openRun } = await import("../../src/state/open-run");
  const { Legend } = await import("../../src/graph/legend");
  await openRun("r1");
  const known = { ...{ communities: [], kinds: [], targets: [] }, relations: ["successor"] };
  await Socket.last?.deliver({ type: "hello", run, peers: 3, aggregated: false, ...known });
  if (!openModel.value) throw new Error("the run is not open");
  render(h(Legend, { model: openModel.value }), body as unknown as HTMLElement);
  const links = () => body.byTestId("relation-successor")?.attributes.get("data-links");
  expect(links()).toBe("0");
  await Socket.last?.deliver({ type: "frame", t: 1, related_totals: [[2, 3]] });
  expect(links()).toBe("3");
  await Socket.last?.deliver({ type: "frame", t: 2, related_totals: [[3, 6]] });
  expect(links()).toBe("6");
});

it("finds the kinds of TCP's own segments, which are hidden at first", () => {
  expect(transportKinds(["HTTP GET", "TCP retransmission", "TCP data", "TCP control"])).toEqual([
    3, 1,
  ]);
  expect(transportKinds(["vote"])).toEqual([]);
});

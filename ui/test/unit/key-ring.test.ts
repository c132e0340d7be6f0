// Tests of the key ring, neighbor relations and the hops that led to an event.

import { describe, expect, it } from "vitest";
import type { LogLine } from "../../src/api/types";
import { hopsOf } from "../../src/graph/hops";
import { beeswarm, spaceFor } from "../../src/graph/layout/beeswarm";
import { areOnCircle, pointAt, turnOf } from "../../src/model/circle";
import { restore, snapshot } from "../../src/model/snapshot";
import { modelOf } from "./run-model";

/** Returns the position that a protocol reports for a peer at this fraction of a full turn. */
function positionOf(turn: number): [number, number] {
  const [x, y] = pointAt(turn);
  return [(x + 1) / 2, (y + 1) / 2];
}

describe("the key ring", () => {
  it("is detected only when all peers lie on the circle", () => {
    const on = new Map([0.1, 0.4, 0.9].map((turn, i) => [i + 1, positionOf(turn)]));
    expect(areOnCircle(on)).toBe(true);
    expect(areOnCircle(new Map(on).set(4, [0.5, 0.5]))).toBe(false);
    expect(areOnCircle(new Map())).toBe(false);
  });

  it.each([0, 0.125, 0.5, 0.99])("converts %f turns to a position and back", (turn) => {
    expect(turnOf(positionOf(turn))).toBeCloseTo(turn);
  });

  it.each([2, 24, 1000])("separates %i peers without changing their angles", (count) => {
    const turns = Array.from({ length: count }, (_, i) => (i * 0.6180339 * (i + 3)) % 1);
    const coords = beeswarm(turns);
    const at = (i: number): [number, number] => [coords[2 * i] ?? 0, coords[2 * i + 1] ?? 0];
    let [angleError, closest] = [0, Infinity];
    for (const [i, turn] of turns.entries()) {
      const [x, y] = at(i);
      angleError = Math.max(angleError, Math.abs(turnOf([(x + 1) / 2, (y + 1) / 2]) - turn));
      expect(Math.hypot(x, y)).toBeGreaterThan(0.999);
      for (let other = 0; other < i; other++)
        closest = Math.min(closest, Math.hypot(x - at(other)[0], y - at(other)[1]));
    }
    expect(angleError).toBeLessThan(1e-5);
    expect(closest).toBeGreaterThan(spaceFor(count) * 0.7);
  });
});

describe("neighbor relations", () => {
  function ring() {
    const model = modelOf(3, []);
    model.apply({
      ...{ type: "frame", t: 1, dict: { relations: ["successor", "finger"], measures: ["keys"] } },
      related: [
        [1, 0, [2, 3]],
        [1, 1, [3]],
        [2, 0, [3]],
      ],
      ...{
        related_totals: [
          [2, 3],
          [1, 1],
        ],
        ranges: [[2, [[0.25, 0.5]]]],
        gauges: [[2, 0, 7]],
      },
      positions: [0.1, 0.5, 0.9].map((turn, i) => [i + 1, ...positionOf(turn)]),
    });
    return model;
  }

  it("keep the latest report until the model resets", () => {
    const model = ring();
    model.apply({
      type: "frame",
      t: 2,
      related: [[1, 0, [3]]],
      related_totals: [
        [2, 2],
        [1, 1],
      ],
    });
    const { relations } = model;
    expect([relations.of(1, 0), relations.of(1, 1), relations.of(3, 0)]).toEqual([[3], [3], []]);
    expect([relations.links, relations.totals[0], model.isCircle]).toEqual([3, [2, 2], true]);
    const { run, communities, kinds, targets } = model;
    model.apply({ type: "hello", run, peers: 3, aggregated: false, communities, kinds, targets });
    expect([relations.links, relations.of(1, 0), relations.rangesOf(2)]).toEqual([0, [], []]);
  });

  it("are preserved in the snapshot sent to the render worker", () => {
    const restored = restore(snapshot(ring()));
    expect(restored.relations.names).toEqual(["successor", "finger"]);
    expect([restored.relations.of(1, 0), restored.relations.links]).toEqual([[2, 3], 4]);
    expect([restored.relations.rangesOf(2), restored.isCircle]).toEqual([[[0.25, 0.5]], true]);
    expect(restored.gauges.of(2).get("keys")).toBe(7);
  });
});

describe("the hops that led to an event", () => {
  const line = (kind: string, peer: number, other: number | null = null): LogLine => ({
    ...{ id: "1", t: 0, peer, community: "", kind, other, name: "" },
    ...{ value: 0, goal: 0, bytes: 0, text: "", cause: null },
  });
  const passes = (from: number, to: number) => [
    line("sent", from, to),
    line("delivered", to, from),
  ];

  it("start after the last non-message event", () => {
    const lookup = [...passes(1, 5), ...passes(5, 1), ...passes(1, 7), ...passes(7, 1)];
    const path = [line("started", 1), ...passes(1, 2), line("timer", 1), ...lookup];
    expect(hopsOf([...path, line("indicated", 1)])).toEqual([
      { from: 1, to: 5, hopNumber: 1 },
      { from: 5, to: 1, hopNumber: null },
      { from: 1, to: 7, hopNumber: 2 },
      { from: 7, to: 1, hopNumber: null },
    ]);
    expect(hopsOf([line("started", 1), line("timer", 1)])).toEqual([]);
  });

  it("are numbered consecutively when a request is forwarded", () => {
    const path = [line("timer", 1), ...passes(1, 5), ...passes(5, 7), line("sent", 7, 1)];
    expect(hopsOf(path).map((hop) => hop.hopNumber)).toEqual([1, 2, 3]);
  });
});

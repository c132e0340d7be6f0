// Tests of statechart layout, live updates and transition detection.

import { describe, expect, it } from "vitest";
import type { Chart } from "../../src/api/trace";
import { layoutOf } from "../../src/states/arrange";
import { merged, statesOf } from "../../src/states/charts";
import { transitionKey, transitionsIn } from "../../src/states/flash";
import { arrowsOf, INITIAL } from "../../src/states/layout";
import { advanced } from "../../src/states/live";
import { line } from "./log-line";

const state = (name: string, parent: string | null = null) => ({ name, parent, peers_now: 0 });
const transition = (
  from: string | null,
  to: string | null,
  count: number,
  trigger: string | null = null,
) => ({
  ...{ from, to, count, triggers: trigger ? ([[trigger, count]] as [string, number][]) : [] },
});

const inElection = (...states: string[]) =>
  states.map((state): [string, string] => ["election", state]);

const chart: Chart = {
  name: "election",
  initial: "up",
  states: [state("up"), state("follower", "up"), state("leader", "up"), state("down")],
  transitions: [
    transition(null, "follower", 3),
    transition("follower", "leader", 2, "timeout"),
    transition("follower", "leader", 1, "vote"),
    transition("leader", "leader", 4),
    transition("up", "down", 1, "crash"),
  ],
};

describe.each([true, false])("a chart layout (horizontal: %s)", (across) => {
  const layout = layoutOf(chart, across);
  const box = (name: string) => layout.boxes.find((b) => b.name === name);

  it("nests each state's box within its parent's", () => {
    const up = box("up");
    for (const name of ["follower", "leader"]) {
      const inner = box(name);
      expect(inner && up).toBeTruthy();
      if (!inner || !up) continue;
      expect(inner.x).toBeGreaterThanOrEqual(up.x);
      expect(inner.y).toBeGreaterThan(up.y);
      expect(inner.x + inner.width).toBeLessThanOrEqual(up.x + up.width);
      expect(inner.y + inner.height).toBeLessThanOrEqual(up.y + up.height);
    }
    expect(box("down")?.parent).toBe(false);
    expect(box(INITIAL)).toBeDefined();
  });

  it("places boxes within bounds and without overlapping leaves", () => {
    const leaves = layout.boxes.filter((b) => !b.parent);
    for (const a of leaves)
      for (const b of leaves)
        if (a !== b)
          expect(
            a.x + a.width <= b.x ||
              b.x + b.width <= a.x ||
              a.y + a.height <= b.y ||
              b.y + b.height <= a.y,
          ).toBe(true);
    for (const b of layout.boxes) {
      expect(Math.min(b.x, b.y)).toBeGreaterThanOrEqual(0);
      expect(b.x + b.width).toBeLessThanOrEqual(layout.width);
      expect(b.y + b.height).toBeLessThanOrEqual(layout.height);
    }
  });

  it("starts an arrow from a composite state at its border", () => {
    const path = layout.paths.find((p) => p.from === "up" && p.to === "down");
    const [x, y] = path?.points[0] ?? [0, 0];
    const up = box("up");
    const inside = (px: number) =>
      up && x > up.x + px && x < up.x + up.width - px && y > up.y + px && y < up.y + up.height - px;
    expect(path).toBeDefined();
    expect(inside(1)).toBe(false);
  });
});

describe("a chart at a past time", () => {
  it("includes unreached states with a count of zero", () => {
    const whole = { charts: [chart], peers: { "1": inElection("up", "leader") } };
    const then = {
      charts: [
        {
          ...chart,
          states: [{ ...state("follower", "up"), peers_now: 2 }],
          transitions: [transition("follower", "leader", 1)],
        },
      ],
      peers: { "1": inElection("up", "follower") },
    };
    const [now] = merged(whole, then).charts;
    expect(now?.states.map((s) => [s.name, s.peers_now])).toEqual([
      ["up", 0],
      ["follower", 2],
      ["leader", 0],
      ["down", 0],
    ]);
    expect(now?.transitions.map((w) => w.count)).toEqual([0, 1, 1, 0, 0]);
    expect(statesOf(merged(whole, then), "election", 1)).toEqual(["up", "follower"]);
    expect(statesOf(merged(whole, then), "another", 1)).toEqual([]);
  });
});

describe("a live chart", () => {
  const charts = { charts: [chart], peers: { "1": inElection("up", "follower"), "2": [] } };
  const of = (kind: string, peer: number, name: string) =>
    line({ kind, peer, name, community: "election" });
  const now = (...entries: Parameters<typeof advanced>[1]) => {
    const { charts: after, peers } = advanced(charts, entries);
    const held = after[0]?.states.filter((s) => s.peers_now > 0);
    return [held?.map((s) => `${s.name} ${s.peers_now}`), peers["1"]?.map(([, state]) => state)];
  };

  it("applies log events that are newer than the recording", () => {
    expect(now()).toEqual([
      ["up 1", "follower 1"],
      ["up", "follower"],
    ]);
    const elected = [of("exited", 1, "follower"), of("entered", 1, "leader")];
    expect(now(...elected, of("entered", 2, "follower"))).toEqual([
      ["up 2", "follower 1", "leader 1"],
      ["up", "leader"],
    ]);
    // Entering a state outside a composite state also exits the composite state.
    expect(now(...elected, of("exited", 1, "leader"), of("entered", 1, "down"))[1]).toEqual([
      "down",
    ]);
  });

  it("ignores events before a gap in the log", () => {
    expect(now(of("entered", 1, "leader"), { gap: 9 })[1]).toEqual(["up", "follower"]);
  });

  it("removes peers that have stopped", () => {
    expect(now(of("entered", 1, "leader"), of("stopped", 1, ""))).toEqual([[], []]);
  });

  it("is unchanged by events that are already recorded", () => {
    const again = [of("entered", 1, "leader"), of("exited", 1, "leader")];
    expect(now(...again, of("entered", 1, "follower"))[1]).toEqual(["up", "follower"]);
  });
});

describe("transitions", () => {
  it("are merged into one arrow per state pair", () => {
    const arrows = arrowsOf(chart);
    expect(arrows).toHaveLength(3);
    expect(arrows[0]).toMatchObject({ count: 3, words: "timeout, vote × 3" });
  });

  it("are detected from a peer's simultaneous exit and entry", () => {
    const of = (kind: string, peer: number, name: string, t = 1) =>
      line({ kind, peer, name, t, community: "election" });
    const found = transitionsIn([
      of("exited", 1, "follower"),
      of("exited", 2, "leader"),
      of("entered", 1, "candidate"),
      of("entered", 3, "follower"),
      of("entered", 2, "follower", 2),
    ]);
    expect(found).toEqual([
      transitionKey("election", "follower", "candidate"),
      transitionKey("election", null, "follower"),
    ]);
  });
});

// Tests of parsing and describing manual faults, and of the inspector's state tree and hex dump.

import { describe, expect, it } from "vitest";
import { type Peers, secondsOf } from "../../src/api/faults";
import type { Tree } from "../../src/api/recording";
import type { Run } from "../../src/api/types";
import {
  parseClockSkew,
  parseLinkConditions,
  parseRequest,
  parseSlowdown,
} from "../../src/inspector/fault-forms";
import { hexRows } from "../../src/inspector/hex";
import { queryPosition } from "../../src/inspector/peer-state";
import { treeLines } from "../../src/inspector/tree-lines";
import { faultModeOf } from "../../src/state/faults";
import {
  describeFault,
  formatDuration,
  formatParameter,
  parseDuration,
  spanOf,
} from "../../src/text/faults";
import { line } from "./log-line";

const run: Run = {
  ...{ id: "r1", name: "r1", experiment: "flood", title: "Flood", mode: "sim", seed: 1, peers: 3 },
  ...{ state: "running", outcome: null, started: "", events: 0, live: true },
  ...{ virtual_seconds: 0, wall_seconds: 0, targets: {}, digest: null, folder: "f", pids: [] },
  ...{ messages: { sent: 0, delivered: 0, dropped: 0, bytes: 0 }, error: null },
};

describe("durations", () => {
  it("are parsed with an optional unit", () => {
    expect(parseDuration("250ms")).toBeCloseTo(0.25);
    expect(parseDuration(" 1.5 s ")).toBe(1.5);
    expect(parseDuration("2")).toBe(2);
    expect(parseDuration("-3 min")).toBe(-180);
    for (const problem of ["", "ms", "1 day", "1e3s", "one"])
      expect(parseDuration(problem)).toBeNull();
  });

  it("convert to plan spans with nanosecond precision", () => {
    expect(spanOf(1.25)).toEqual({ secs: 1, nanos: 250_000_000 });
    expect(spanOf(0.9999999999)).toEqual({ secs: 1, nanos: 0 });
    expect(secondsOf(spanOf(3.000000001))).toBeCloseTo(3.000000001, 9);
  });

  it("are formatted in the most compact unit", () => {
    expect([0, 5e-5, 0.005, 1.5, 300].map(formatDuration)).toEqual([
      "0 s",
      "50 µs",
      "5 ms",
      "1.5 s",
      "5 min",
    ]);
  });
});

describe("faults", () => {
  it("are described in the lab's wording", () => {
    const numbers = Array.from({ length: 19 }, (_, i) => i + 1);
    expect(describeFault({ crash: { peers: { numbers } } })).toBe(
      "peers 1, 2, 3, 4, 5, 6, 7, 8 and 11 more crash",
    );
    expect(describeFault({ crash: { peers: { numbers: [3] } } })).toBe("peer 3 crashes");
    const half = { share: { from: 0, to: 0.5 } };
    expect(describeFault({ partition: { groups: [half] } })).toBe(
      "partition: peers from 0 to 50 % | the rest",
    );
    expect(describeFault({ cut: { from: { numbers: [1, 2] }, to: "all", both: false } })).toBe(
      "cut from peers 1, 2 to all peers",
    );
    expect(describeFault("heal")).toBe("all links are healed");
    expect(describeFault({ set: { parameters: { loss: { number: 0.5 } } } })).toBe(
      "loss is now 0.5",
    );
  });

  it("mention 'the rest' only if a partition leaves some peers unlisted", () => {
    const split = (size: number, ...groups: Peers[]) =>
      describeFault({ partition: { groups } }, size);
    expect(split(3, { numbers: [2] })).toBe("partition: peer 2 | peers 1, 3");
    expect(split(3, { numbers: [1, 2, 3] })).toBe("the network is not partitioned");
    expect(split(50, { numbers: [2] })).toBe("partition: peer 2 | the rest");
    expect(split(50, { share: { from: 0, to: 0.2 } }, { share: { from: 0.2, to: 1 } })).toMatch(
      /100 %$/,
    );
  });

  it("format resolved parameters with their units and totals", () => {
    const runs: [number, number][] = [
      [1, 1],
      [0, 39],
    ];
    expect(formatParameter({ per_peer: runs })).toBe("1 in total across 40 peers");
    expect(formatParameter({ span: { secs: 0, nanos: 20_000_000 } })).toBe("20 ms");
    expect(formatParameter({ flag: true })).toBe("true");
    expect(["100 if peerid == 1 else 0", 3, { a: 1, b: 2 }].map(formatParameter)).toEqual([
      ...["100 if peerid == 1 else 0", "3", '{"a":1,"b":2}'],
    ]);
  });

  it("are parsed and validated from form input", () => {
    const peers = { numbers: [3] };
    expect(parseSlowdown(peers, "50ms")).toEqual({
      faults: [{ slow: { peers, by: { secs: 0, nanos: 50_000_000 } } }],
    });
    expect(parseSlowdown(peers, "soon")).toMatchObject({
      problem: expect.stringContaining("delay: expected"),
    });
    expect(parseClockSkew(peers, "-1s", "200")).toEqual({
      faults: [{ clock: { peers, offset_ns: -1_000_000_000, drift_ppm: 200 } }],
    });
    expect(parseClockSkew(peers, "1s", "fast")).toHaveProperty("problem");
    expect(parseRequest(peers, " push ")).toEqual({
      faults: [{ request: { peers, text: "push" } }],
    });
    expect(parseRequest(peers, " ")).toHaveProperty("problem");
  });

  it("are created for both directions of a link", () => {
    const both = parseLinkConditions([1, 2], "100ms", "30 %", true);
    if (!("faults" in both)) throw new Error(both.problem);
    expect(both.faults.map((fault) => describeFault(fault))).toEqual([
      "from peer 1 to peer 2: 30 % loss, 100 ms slower",
      "from peer 2 to peer 1: 30 % loss, 100 ms slower",
    ]);
    expect(parseLinkConditions([1, 2], "0", "101", false)).toHaveProperty("problem");
  });
});

describe("the fault mode", () => {
  it("depends on the run's state and cursor position", () => {
    expect(faultModeOf(run, false).can).toBe("inject");
    expect(faultModeOf(run, true).can).toBe("branch");
    expect(faultModeOf({ ...run, state: "ended", live: false }, false).can).toBe("branch");
    const real = { ...run, mode: "processes" };
    expect(faultModeOf(real, false).can).toBe("inject");
    expect(faultModeOf(real, true)).toMatchObject({ can: "nothing", why: /Go live/ });
    expect(faultModeOf({ ...real, state: "ended" }, false).can).toBe("nothing");
    expect(faultModeOf({ ...run, state: "ended", live: false, folder: null }, false).can).toBe(
      "nothing",
    );
  });
});

describe("the state tree", () => {
  const leaf = (text: string): Tree => ({ type: "leaf", text });
  const state = (known: string): Tree => ({
    ...{ type: "struct", name: "Flood" },
    fields: [
      ["round", leaf("3")],
      ["known", { type: "map", entries: [["7", leaf(known)]], more: 2 }],
      ["far", { type: "list", items: Array.from({ length: 20 }, (_, i) => leaf(`${i}`)), more: 0 }],
    ],
  });

  it("reveals changed fields with their previous values", () => {
    const { lines, more } = treeLines(state("b"), state("a"), ["known.7"], new Map());
    expect(lines.map((l) => [l.path, l.text, l.changed, l.before])).toEqual([
      ["round", "3", false, null],
      ["known", "{3}", true, null],
      ["known.7", "b", true, "a"],
      ["far", "[20]", false, null],
    ]);
    expect(more).toBe(2);
  });

  it("honours manually expanded and collapsed nodes", () => {
    const { lines } = treeLines(
      state("b"),
      null,
      [],
      new Map([
        ["known", false],
        ["far", true],
      ]),
    );
    expect(lines.map((l) => l.path).slice(0, 4)).toEqual(["round", "known", "far", "far.0"]);
  });

  it("matches changed paths by whole field name", () => {
    const { lines } = treeLines(state("b"), null, ["rou"], new Map());
    expect(lines.some((l) => l.changed)).toBe(false);
  });
});

it("queries a peer's state by event if the cursor is on one, otherwise by time", () => {
  const event = line({ id: "9", t: 1.5 });
  const at = { t: 1.5, n: 4, of: 9, event, speed: 0, live: false };
  expect(queryPosition(at)).toEqual({ event: "9" });
  expect(queryPosition({ ...at, t: 1.7 })).toEqual({ t: 1.7 });
  expect(queryPosition({ ...at, event: null, t: 0 })).toEqual({ t: 0 });
});

it("formats a hex dump with an ASCII column", () => {
  expect(hexRows("48656c6c6f00ff0a21")).toEqual([
    { offset: "0000", bytes: "48 65 6c 6c 6f 00 ff 0a", letters: "Hello···" },
    { offset: "0008", bytes: "21", letters: "!" },
  ]);
  expect(hexRows("")).toEqual([]);
});

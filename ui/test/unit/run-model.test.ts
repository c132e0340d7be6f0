// Tests of building the run model from the lab's frames.

import { describe, expect, it } from "vitest";
import type { Frame, Hello, Run } from "../../src/api/types";
import { EDGES_MAX, Edges } from "../../src/model/edges";
import { Groups } from "../../src/model/groups";
import { isGap, LOG_BUFFER_MAX, LogBuffer, matches } from "../../src/model/log-buffer";
import { progressOf, Status } from "../../src/model/peers";
import { RunModel } from "../../src/model/run";
import { line } from "./log-line";

const run: Run = {
  ...{ id: "r1", name: "r1", experiment: "flood", title: "Flood", mode: "sim", seed: 1, peers: 3 },
  ...{ state: "running", outcome: null, started: "2026-11-20T05:00:00Z", events: 0, live: true },
  ...{ virtual_seconds: 0, wall_seconds: 0, targets: {}, digest: null, folder: null, pids: [] },
  ...{ messages: { sent: 0, delivered: 0, dropped: 0, bytes: 0 }, error: null },
};

function hello(more: Partial<Hello> = {}): Hello {
  return {
    ...{ type: "hello", run, peers: 3, aggregated: false },
    ...{ communities: ["flood"], kinds: [], targets: ["messages"] },
    ...more,
  };
}

function frame(more: Partial<Frame>): Frame {
  return { type: "frame", t: 1, ...more };
}

describe("the peer table", () => {
  it("updates status and done counts from peer rows", () => {
    const model = new RunModel(run);
    model.apply(hello());
    model.apply(
      frame({
        peers: [
          [1, 1, 0, [[0, 10, 50]], [0], 4001],
          [2, 1, 0, [], [], 0],
        ],
      }),
    );
    expect(model.peers.statusCount).toEqual([1, 2, 0, 0, 0]);
    expect(model.caption(1)).toBe("messages: 10/50, id: 1");
    model.apply(frame({ peers: [[1, 2, 1, [[0, 50, 50]], [0], 4001]] }));
    expect(model.peers.statusCount).toEqual([1, 1, 1, 0, 0]);
    expect(model.peers.status[1]).toBe(Status.Crashed);
    expect(model.done).toBe(1);
    model.apply(frame({ peers: [[1, 1, 0, [[0, 50, 50]], [0], 4001]] }));
    expect(model.done).toBe(0);
  });

  it("ignores out-of-range peer numbers", () => {
    const model = new RunModel(run);
    model.apply(hello());
    model.apply(
      frame({
        peers: [
          [0, 1, 1, [], [], 0],
          [4, 1, 1, [], [], 0],
        ],
      }),
    );
    expect(model.done).toBe(0);
  });

  it("uses lab-supplied labels in captions", () => {
    const model = new RunModel(run);
    model.apply(hello());
    model.apply(frame({ labels: { 2: "10003" }, peers: [[2, 1, 0, [[0, 1, 2]], [], 0]] }));
    expect(model.caption(2)).toBe("messages: 1/2, id: 10003");
  });

  it("averages progress over targets, capping each at its goal", () => {
    expect(progressOf([])).toBe(-1);
    expect(
      progressOf([
        [0, 25, 50],
        [1, 9, 3],
      ]),
    ).toBeCloseTo(0.75);
    expect(progressOf([[0, 0, 0]])).toBe(1);
  });
});

describe("the link table", () => {
  it("distinguishes links in a run that started without peers", () => {
    const edges = new Edges(0);
    edges.add([1, 2, 0, 0, 1, 10, 0], 1);
    edges.add([2, 1, 0, 0, 1, 10, 0], 1);
    expect(edges.list.map((edge) => [edge.from, edge.to])).toEqual([
      [1, 2],
      [2, 1],
    ]);
  });

  it("sums the traffic of a pair of peers by kind", () => {
    const edges = new Edges(3);
    edges.add([1, 2, 0, 0, 3, 300, 1], 1);
    edges.add([1, 2, 1, 0, 2, 20, 0], 2);
    edges.add([2, 1, 0, 0, 1, 100, 0], 2);
    expect(edges.list).toHaveLength(2);
    const edge = edges.get(1, 2, 0);
    expect(edge).toMatchObject({ count: 5, bytes: 320, lost: 1, last: 2 });
    expect(edge?.kinds).toHaveLength(2);
  });

  it("keeps the latest timestamp when rows arrive out of order", () => {
    const edges = new Edges(3);
    edges.add([1, 2, 0, 0, 3, 300, 0, 250_000], 9);
    expect(edges.get(1, 2, 0)?.last).toBe(0.25);
    edges.add([1, 2, 1, 0, 1, 100, 0, 125_000], 9);
    expect(edges.get(1, 2, 0)?.last).toBe(0.25);
    edges.add([1, 2, 0, 0, 1, 100, 0], 9);
    expect(edges.get(1, 2, 0)?.last).toBe(9);
  });

  it("counts links beyond its capacity as hidden", () => {
    const edges = new Edges(EDGES_MAX + 10);
    for (let to = 1; to <= EDGES_MAX + 5; to++) edges.add([1, to, 0, 0, 1, 1, 0], 1);
    edges.setHidden(2);
    expect(edges.list).toHaveLength(EDGES_MAX);
    expect(edges.hidden).toBe(7);
  });
});

describe("the run model", () => {
  it("does not double-count traffic after a reconnect", () => {
    const model = new RunModel(run);
    for (let i = 0; i < 2; i++) {
      model.apply(hello());
      model.apply(frame({ edges: [[1, 2, 0, 0, 3, 300, 0]], log: [line({ id: "1" })] }));
    }
    expect(model.edges.get(1, 2, 0)?.count).toBe(3);
    expect(model.logBuffer.entries).toHaveLength(1);
  });

  it("does not animate the catch-up frame", () => {
    const model = new RunModel(run);
    const animated: number[] = [];
    model.listen((rows) => animated.push(rows.length));
    model.apply(hello({ run: { ...run, events: 7 } }));
    model.apply(frame({ edges: [[1, 2, 0, 0, 3, 300, 0]] }));
    model.apply(frame({ edges: [[1, 2, 0, 0, 1, 100, 0]] }));
    expect(animated).toEqual([0, 0, 1]);
  });

  it("applies the run state, names and counts of a frame", () => {
    const model = new RunModel(run);
    model.apply(hello());
    model.apply(
      frame({
        t: 2,
        run: { state: "ended", outcome: "completed", virtual_seconds: 2, trace_dropped: 3 },
        dict: { kinds: ["rumor"], communities: ["a", "b"], targets: ["x"] },
        kinds: [[0, 10, 960]],
      }),
    );
    expect(model.run.outcome).toBe("completed");
    expect(model.run.id).toBe("r1");
    expect(model.communities).toEqual(["a", "b"]);
    expect(model.kindCounts[0]).toEqual({ sent: 10, bytes: 960 });
    expect(model.traceDropped).toBe(3);
  });

  it("advances the cursor on new events only while live", () => {
    const model = new RunModel(run);
    model.apply(hello());
    const event = line({ id: "7" });
    const cursor = { t: 1, n: 5, of: 5, event: null, speed: 0, live: true };
    model.apply(frame({ cursor, log: [event] }));
    model.apply(frame({ t: 2, log: [event], log_skipped: 3 }));
    expect(model.cursor).toEqual({ ...cursor, t: 2, n: 9, of: 9, event });
    const past = { ...cursor, n: 2, of: 9, live: false };
    model.apply(frame({ cursor: past }));
    model.apply(frame({ t: 3, log: [event] }));
    expect(model.cursor).toEqual(past);
  });

  it("keeps the final state while the cursor is in the past", () => {
    const model = new RunModel(run);
    model.apply(hello());
    const messages = (sent: number) => ({ sent, delivered: 0, dropped: 0, bytes: 0 });
    const end = { state: "ended", outcome: "completed", virtual_seconds: 7 } as const;
    const cursor = { t: 7, n: 9, of: 9, event: null, speed: 0, live: true };
    model.apply(frame({ cursor, run: { ...end, messages: messages(40) } }));
    model.apply(hello({ past: true }));
    const then = { ...cursor, t: 1, n: 2, live: false };
    model.apply(frame({ cursor: then, run: { virtual_seconds: 1, messages: messages(4) } }));
    model.apply(frame({ run: { virtual_seconds: 1, messages: messages(5) } }));
    expect(model.run.messages.sent).toBe(5);
    expect(model.present).toMatchObject({ ...end, messages: messages(40) });
  });

  it("sums the groups' done counts in an aggregated run", () => {
    const model = new RunModel(run);
    model.apply(hello({ aggregated: true, peers: 100_000, run: { ...run, peers: 100_000 } }));
    model.apply(
      frame({
        groups: [
          [0, 98, 98, 5, 4, 10, 20],
          [1, 98, 90, 1, 1, 0, 20],
        ],
      }),
    );
    model.apply(frame({ groups: [[0, 98, 98, 98, 98, 20, 20]] }));
    expect(model.done).toBe(99);
    expect(model.size).toBe(100_000);
  });
});

it("splits consecutive peers into fixed-size groups", () => {
  const groups = new Groups(100_000);
  expect(groups.each).toBe(98);
  expect(groups.of(1)).toBe(0);
  expect(groups.of(98)).toBe(0);
  expect(groups.of(99)).toBe(1);
  expect(groups.range(1020)).toEqual([99_961, 100_000]);
});

describe("the log buffer", () => {
  it("merges adjacent gaps and drops duplicate events", () => {
    const logBuffer = new LogBuffer();
    logBuffer.append([line({ id: "1" })], 0);
    logBuffer.append([], 5);
    logBuffer.append([line({ id: "1" }), line({ id: "2" })], 2);
    expect(logBuffer.entries.map((e) => (isGap(e) ? e.gap : e.id))).toEqual(["1", 7, "2"]);
  });

  it("evicts old events when full", () => {
    const logBuffer = new LogBuffer();
    for (let i = 0; i < 3 * LOG_BUFFER_MAX; i++) logBuffer.append([line({ id: `${i}` })], 0);
    expect(logBuffer.entries.length).toBeLessThanOrEqual(LOG_BUFFER_MAX * 1.25);
    expect(logBuffer.entries.at(-1)).toMatchObject({ id: `${3 * LOG_BUFFER_MAX - 1}` });
  });

  it("filters events by kind, peer and text", () => {
    const sent = line({ kind: "sent", peer: 3, other: 7, name: "rumor", text: "Hello" });
    const pass = (filter: Partial<{ kind: string; text: string; peer: string }>) =>
      matches(sent, { kind: "", text: "", peer: "", ...filter });
    expect(pass({})).toBe(true);
    expect(pass({ kind: "sent", peer: "7", text: "hELLO" })).toBe(true);
    expect(pass({ kind: "dropped" })).toBe(false);
    expect(pass({ peer: "4" })).toBe(false);
    expect(pass({ text: "digest" })).toBe(false);
  });
});

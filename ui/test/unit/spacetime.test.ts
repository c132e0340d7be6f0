// Tests of the space-time diagram's geometry, hit testing and causal cones.

import { describe, expect, it } from "vitest";
import type { Spacetime } from "../../src/api/trace";
import { conesOf, inFuture, inPast, reaches, unknownFrontier } from "../../src/spacetime/cones";
import { sideOf } from "../../src/spacetime/draw/arrows";
import { countAt } from "../../src/spacetime/draw/density";
import { shapeOf } from "../../src/spacetime/draw/marks";
import {
  around,
  type Frame,
  inside,
  rowAt,
  SPAN_S_MIN,
  ticks,
  tickText,
  timeAt,
  xOf,
  yOf,
  zoom,
} from "../../src/spacetime/geometry";
import { eventOf, hit, lineOf } from "../../src/spacetime/hit-test";
import { downSpans, pausedSpans } from "../../src/spacetime/landmarks";
import { estimate } from "../../src/spacetime/loader";
import { formatPeers, joined, parsePeers } from "../../src/spacetime/rows";
import { countOf, eventAt, peerOf, sceneOf } from "../../src/spacetime/scene";
import { line } from "./log-line";

const frame: Frame = { span: [1, 3], width: 878, height: 438, row: 40, scroll: 0 };

/** A response in which peer 2 starts and sends a message to peer 1, whose reply is lost. */
const answer: Spacetime = {
  ...{ from: 1, to: 3, total: 5, peers: [2, 1], hidden_peers: 0, quiet_peers: 0, detail: true },
  events: [
    { id: eventAt(2, 1), t: 1, peer: 2, kind: "started", name: "" },
    { id: eventAt(2, 2), t: 1.2, peer: 2, kind: "sent", name: "push", other: 1 },
    {
      ...{ id: eventAt(1, 4), t: 2, peer: 1, kind: "delivered", name: "push", other: 2 },
      cause: eventAt(2, 2),
    },
    { id: eventAt(1, 5), t: 2.5, peer: 1, kind: "sent", name: "pull", other: 2 },
    {
      ...{ id: eventAt(1, 6), t: 2.5, peer: 1, kind: "dropped", name: "pull", other: 2 },
      cause: eventAt(1, 5),
    },
  ],
  messages: [
    [eventAt(2, 2), eventAt(1, 4), 2, 1, 1.2, 2, "push", false, 87],
    [eventAt(1, 5), eventAt(1, 6), 1, 2, 2.5, 2.5, "pull", true, 8],
    [eventAt(1, 3), eventAt(7, 1), 1, 7, 1.5, 1.6, "push", false, 8],
  ],
};
const scene = sceneOf(answer, ["pull", "push"]);
const none = new Set<number>();

describe("geometry", () => {
  it("round-trips times and rows through pixel coordinates", () => {
    for (const t of [1, 1.25, 2.9]) expect(timeAt(frame, xOf(frame, t))).toBeCloseTo(t, 9);
    for (const row of [0, 3, 9]) expect(rowAt(frame, yOf(frame, row))).toBe(row);
    expect(rowAt({ ...frame, scroll: 80 }, yOf(frame, 0))).toBe(2);
  });

  it("zooms around the pointer within the run's bounds", () => {
    const [from, to] = zoom([1, 3], 2.5, 2, 10);
    expect([from, to]).toEqual([1.75, 2.75]);
    expect(zoom([1, 3], 1, 0.01, 10)).toEqual([0, 10]);
    const least = zoom([1, 1 + SPAN_S_MIN], 1, 100, 10);
    expect(least[1] - least[0]).toBeCloseTo(SPAN_S_MIN, 12);
    expect(inside([9, 12], 10)).toEqual([7, 10]);
    expect(around(0.1, 1, 10)).toEqual([0, 1]);
  });

  it("puts ticks at round times with distinct labels", () => {
    const { step, at } = ticks(frame);
    expect(step).toBe(0.5);
    expect(at).toEqual([1, 1.5, 2, 2.5, 3]);
    expect(tickText(1.5, 0.5, 3)).toBe("1.5 s");
    const near = { ...frame, span: [0.0400001, 0.0400002] as const };
    const texts = ticks(near).at.map((t) => tickText(t, ticks(near).step, near.span[1]));
    expect(new Set(texts).size).toBe(texts.length);
    expect(texts[0]).toMatch(/ms$/);
  });
});

describe("event ids", () => {
  it("round-trip even when they exceed the safe integer range", () => {
    const id = eventAt(16_000_000, 1_099_511_627_775);
    expect([peerOf(id), countOf(id)]).toEqual([16_000_000, 1_099_511_627_775]);
    expect(eventAt(3, 1)).toBe("3298534883329");
  });
});

describe("scenes", () => {
  it("map peers and message endpoints to rows", () => {
    expect(scene.rowOf.get(1)).toBe(1);
    expect(scene.arrows.map((a) => [a.fromRow, a.toRow, a.kind, a.outcome])).toEqual([
      [0, 1, 1, "delivered"],
      [1, 0, 0, "lost"],
      [1, -1, 1, "delivered"],
    ]);
    expect(scene.byRow.map((row) => row.length)).toEqual([2, 3]);
  });

  it("end a lost message's arrow halfway between rows", () => {
    const lost = scene.arrows[1];
    const [x0, y0, x1, y1] = (lost && lineOf(frame, lost)) ?? [];
    expect(y1).toBe(((y0 ?? 0) + yOf(frame, 0)) / 2);
    expect(x1).toBeGreaterThan(x0 ?? 0);
  });

  it("draw stubs for messages with a hidden endpoint", () => {
    const alone = sceneOf({ ...answer, peers: [1], messages: [] }, ["pull", "push"]);
    expect([alone.of, alone.stubs]).toEqual([0, 2]);
    expect(alone.arrows.map((a) => [a.sent, a.fromRow, a.toRow, a.outcome])).toEqual([
      [eventAt(2, 2), -1, 0, "delivered"],
      [eventAt(1, 5), 0, -1, "lost"],
    ]);
  });

  it("look up and estimate event counts in aggregated columns", () => {
    const dense = sceneOf(
      {
        ...{ from: 0, to: 4, total: 9, peers: [1], hidden_peers: 2, quiet_peers: 1, messages: [] },
        ...{ detail: false, columns: 4, rows: [[1, [1, 5, 0, 3]]], shown: 0, of: 70 },
      },
      [],
    );
    expect(countAt(dense, 0, 1.5)).toEqual({ count: 5, from: 1, to: 2 });
    expect(countAt(dense, 0, 4)).toBeNull();
    expect([dense.of, dense.hidden, dense.quiet]).toEqual([70, 2, 1]);
    expect(estimate(dense, [1, 3])).toBe(5);
    expect(estimate(dense, [3, 5])).toBe(6);
    expect(estimate(dense, [5, 6])).toBeNull();
  });

  it("use distinct shapes for a met target and a violation", () => {
    const shape = (kind: string, value = 0, goal = 0) =>
      shapeOf({ event: { id: "1", t: 0, peer: 1, name: "", kind, value, goal } });
    expect(shape("progress", 3, 5)).not.toBe(shape("progress", 5, 5));
    expect(shape("violated")).toBe("violated");
    expect(shape("kind")).toBeNull();
  });
});

describe("hit testing", () => {
  it("prioritizes events over messages and messages over rows", () => {
    const [x, y] = [xOf(frame, 2), yOf(frame, 1)];
    expect(eventOf(hit(scene, frame, x + 2, y - 2, none))).toBe(eventAt(1, 4));
    const middle = hit(scene, frame, xOf(frame, 1.6), (yOf(frame, 0) + y) / 2, none);
    expect(middle.at).toBe("arrow");
    expect(eventOf(middle)).toBe(eventAt(1, 4));
    const row = hit(scene, frame, xOf(frame, 2.9), y, none);
    expect(row).toMatchObject({ at: "row", row: 1, peer: 1 });
    expect(hit(scene, frame, x, 430, none).at).toBe("nothing");
  });

  it("ignores hidden message kinds", () => {
    const at = [xOf(frame, 1.6), (yOf(frame, 0) + yOf(frame, 1)) / 2] as const;
    expect(hit(scene, frame, ...at, new Set([1])).at).not.toBe("arrow");
  });
});

describe("causal cones", () => {
  const event = line({ id: eventAt(1, 4), t: 2, peer: 1, kind: "delivered" });
  const cones = conesOf({
    event,
    past: {
      peers: [
        [1, 4],
        [2, 2],
      ],
      events: 6,
    },
    future: { peers: [[1, 4]], events: 3 },
    path: [line({ id: eventAt(2, 1), t: 1, peer: 2 }), event],
  });

  it("contain the causal past and future but no concurrent events", () => {
    expect(inPast(cones, eventAt(2, 2))).toBe(true);
    expect(inPast(cones, eventAt(2, 3))).toBe(false);
    expect(inPast(cones, eventAt(9, 1))).toBe(false);
    expect(inFuture(cones, eventAt(1, 5))).toBe(true);
    expect(inFuture(cones, eventAt(2, 3))).toBe(false);
    const sides = scene.arrows.map((arrow) => sideOf({ cones, link: [1, 2] }, arrow));
    expect(sides).toEqual(["past", "future", "beside"]);
  });

  it("are not required to highlight a selected link", () => {
    const sides = scene.arrows.map((arrow) => sideOf({ cones: null, link: [1, 2] }, arrow));
    expect(sides).toEqual(["link", "link", "beside"]);
  });

  it("extend to their boundary event on each peer's row", () => {
    expect(reaches(cones, scene)).toEqual([
      { past: 1.2, future: null },
      { past: 2, future: 2 },
    ]);
    expect(unknownFrontier(cones, scene)).toEqual([]);
    const elsewhere = sceneOf({ ...answer, events: [] }, []);
    expect(unknownFrontier(cones, elsewhere)).toEqual([eventAt(2, 2)]);
  });
});

describe("landmarks", () => {
  it("include the intervals in which peers were down", () => {
    const lifecycle = [
      line({ id: "3", t: 2, peer: 4, kind: "restarted" }),
      line({ id: "1", t: 1, peer: 4, kind: "crashed" }),
      line({ id: "5", t: 3, peer: 4, kind: "crashed" }),
      line({ id: "6", t: 3.5, peer: 4, kind: "stopped" }),
    ];
    expect(downSpans(lifecycle).get(4)).toEqual([
      [1, 2],
      [3, Number.POSITIVE_INFINITY],
    ]);
  });

  it("include pause intervals of explicitly listed peers", () => {
    const fault = (t: number, name: string, text: string) =>
      line({ id: String(t), t, peer: 0, kind: "fault", name, text });
    const spans = pausedSpans([
      fault(1, "pause", "peers 2, 3 and 5 pause"),
      fault(2, "resume", "peer 3 resume"),
      fault(3, "pause", "3 random peers pause"),
    ]);
    expect([...spans.keys()]).toEqual([2, 3, 5]);
    expect(spans.get(3)).toEqual([[1, 2]]);
  });

  it("ignore the 'and N more' suffix of peer lists", () => {
    const text = "peers 1, 2, 3, 4, 5, 6, 7, 8 and 11 more pause";
    const spans = pausedSpans([line({ peer: 0, kind: "fault", name: "pause", text })]);
    expect([...spans.keys()]).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  });
});

describe("rows", () => {
  it("are formatted and parsed as ranges", () => {
    expect(formatPeers([1, 2, 3, 4, 8, 9, 12])).toBe("1-4, 8, 9, 12");
    expect(parsePeers("1-4, 8 9,12", 20)).toEqual([1, 2, 3, 4, 8, 9, 12]);
    expect(parsePeers(" ", 20)).toBeNull();
    expect(parsePeers("3-1", 20)).toBeInstanceOf(Error);
    expect(parsePeers("x", 20)).toBeInstanceOf(Error);
    expect(parsePeers("21", 20)).toEqual(new Error("there is no peer 21: this run has 20 peers"));
    expect(parsePeers("1-1000000", 1_000_000)).toBeInstanceOf(Error);
  });

  it("are appended in order without duplicates", () => {
    expect(joined([5, 2], [2, 7, 0])).toEqual([5, 2, 7]);
  });
});

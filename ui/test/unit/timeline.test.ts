// Tests of seek throttling, playback speeds and the timeline's drawing.

import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { Mark } from "../../src/api/recording";
import { RequestThrottle } from "../../src/state/throttle";
import { nextMark } from "../../src/state/timeline";
import { area, columns, ticks } from "../../src/strip/lanes";
import { groupMarks, markSentence } from "../../src/strip/marks";
import { shifted, speedFor } from "../../src/strip/speeds";

function mark(of: Partial<Mark>): Mark {
  return { t: 0, kind: "fault", peer: 0, name: "", text: "", event: null, ...of };
}

describe("the seek throttle", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it("queues only the newest request while another is in flight", () => {
    const sent: number[] = [];
    let settled = 0;
    const throttle = new RequestThrottle<number>(
      (t) => sent.push(t),
      () => {
        settled += 1;
      },
    );
    for (const t of [1, 2, 3, 4]) throttle.request(t);
    expect(sent).toEqual([1]);
    throttle.onResponse();
    expect(sent).toEqual([1, 4]);
    expect(settled).toBe(0);
    throttle.onResponse();
    expect(settled).toBe(1);
    throttle.onResponse();
    expect(settled).toBe(1);
  });

  it("does not repeat the request that was just answered", () => {
    const sent: number[] = [];
    const throttle = new RequestThrottle<number>(
      (t) => sent.push(t),
      () => undefined,
    );
    throttle.request(1);
    throttle.request(2);
    throttle.request(1);
    throttle.onResponse();
    expect(sent).toEqual([1]);
  });

  it("sends the queued request after a timeout", () => {
    const sent: number[] = [];
    const throttle = new RequestThrottle<number>(
      (t) => sent.push(t),
      () => undefined,
    );
    throttle.request(1);
    throttle.request(2);
    vi.advanceTimersByTime(1000);
    expect(sent).toEqual([1, 2]);
    throttle.request(3);
    throttle.request(4);
    throttle.cancel();
    vi.advanceTimersByTime(1000);
    expect(sent).toEqual([1, 2, 3]);
  });
});

describe("playback speeds", () => {
  it("default to a value based on the run's length", () => {
    expect(speedFor(0.3)).toBe(0.03);
    expect(speedFor(12)).toBe(1);
    expect(speedFor(3600)).toBe(300);
    expect(speedFor(1e9)).toBe(1000);
    expect(speedFor(0)).toBe(0.01);
  });

  it("step up and down within their bounds", () => {
    expect(shifted(1, 1)).toBe(3);
    expect(shifted(1, -1)).toBe(0.3);
    expect(shifted(1000, 1)).toBe(1000);
    expect(shifted(0.01, -1)).toBe(0.01);
  });
});

describe("timeline lanes", () => {
  it("draw a visible column for every non-zero value", () => {
    expect(columns([0, 1000, 1, 0], 1000, 20)).toBe("M150 20v-20h150v20zM300 20v-1h150v1z");
    expect(columns([], 1, 20)).toBe("");
  });

  it("draw counts as a step function", () => {
    expect(area([0, 5, 10], 10, 11)).toBe("M0 11L0 11H200L200 6H400L400 1H600V11Z");
    expect(area([], 10, 11)).toBe("");
  });

  it("have ticks at round times", () => {
    expect(ticks(7.3, 900)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
    expect(ticks(0.3, 900).map((t) => Number(t.toFixed(6)))).toEqual([
      0, 0.05, 0.1, 0.15, 0.2, 0.25, 0.3,
    ]);
    expect(ticks(0, 900)).toEqual([]);
  });
});

describe("timeline markers", () => {
  it("merge with nearby markers of the same kind", () => {
    const marks = [
      mark({ t: 5, kind: "crash" }),
      mark({ t: 1 }),
      mark({ t: 1.005 }),
      mark({ t: 1.006, kind: "crash" }),
    ];
    const groups = groupMarks(marks, 10, 1000);
    expect(groups.map((g) => [g.kind, g.position, Math.round(g.aside), g.marks.length])).toEqual([
      ["fault", 0.1, 0, 2],
      ["crash", 0.1006, 12, 1],
      ["crash", 0.5, 0, 1],
    ]);
    expect(groupMarks(marks, 0, 1000)).toEqual([]);
  });

  it("spread apart within the timeline's bounds", () => {
    const kinds = ["fault", "crash", "restart", "done"] as const;
    const groups = groupMarks(
      kinds.map((kind) => mark({ t: 10, kind })),
      10,
      1000,
    );
    const positions = groups.map((g) => g.position * 1000 + g.aside);
    expect(groups.map((g) => g.kind)).toEqual(kinds);
    expect(positions.at(-1)).toBe(1000);
    positions.slice(1).forEach((at, i) => {
      expect(at - (positions[i] ?? 0)).toBeGreaterThanOrEqual(13);
    });
  });

  it("support next and previous navigation", () => {
    const marks = [mark({ t: 3 }), mark({ t: 1 }), mark({ t: 2 })];
    expect(nextMark(marks, 1, false)?.t).toBe(2);
    expect(nextMark(marks, 3, true)?.t).toBe(2);
    expect(nextMark(marks, 3, false)).toBeNull();
    expect(nextMark(marks, 1, true)).toBeNull();
  });

  it("describe crashes, targets and faults", () => {
    expect(markSentence(mark({ kind: "crash", peer: 3 }))).toBe("peer 3 crashed");
    expect(markSentence(mark({ kind: "target", name: "messages" }))).toBe(
      'all peers met target "messages"',
    );
    expect(markSentence(mark({ kind: "fault", text: "cut between peer 1 and peer 2" }))).toBe(
      "cut between peer 1 and peer 2",
    );
  });
});

// Tests of the data that protocols publish, and of how values and logs are displayed.

import { describe, expect, it } from "vitest";
import type { Frame } from "../../src/api/types";
import { type Log, Published } from "../../src/model/published";
import { columnsOf, lastIndex } from "../../src/protocol/columns";
import { formatDebugText } from "../../src/text/values";

describe("debug text", () => {
  it.each([
    ['Got { call: 3, result: Ok(Some("x")) }', 'Got: call 3, result "x"'],
    ["Ok(Some(Seen([Dot { actor: 1, counter: 2 }])))", "Seen [Dot(actor 1, counter 2)]"],
    [
      "Put { result: Err(Timeout), last_index: None }",
      "Put: result error Timeout, last index none",
    ],
    ['Say("Some(a: {b}) \\" Ok(")', 'Say "Some(a: {b}) \\" Ok("'],
    ['Got { call: 3, result: Ok(Some("cut o', 'Got: call 3, result "cut o'],
    ["A(\n    B {\n        c: [\n  1,\n  2,\n ],\n    },\n)", "A B: c [1, 2]"],
    ['{"type": "read"}', '{"type": "read"}'],
    ["Leader is peer 3 (term 2)", "Leader is peer 3 (term 2)"],
  ])("is formatted for display: %s", (text, expected) => {
    expect(formatDebugText(text)).toBe(expected);
  });
});

describe("logs side by side", () => {
  const log = (first: number, committed: number, ...runs: [number, string][]): Log => {
    return { first, committed, runs: runs.map(([count, text]) => ({ count, text })) };
  };

  it("are split into columns where their entries diverge", () => {
    const logs = [log(1, 50, [52, "1"]), log(1, 60, [50, "1"], [10, "2"])];
    const columns = columnsOf(logs).map((it) => [it.first, it.last, it.diverges, ...it.texts]);
    expect(columns).toEqual([
      [1, 50, false, "1", "1"],
      [51, 51, true, "1", "2"],
      [52, 52, true, "1", "2"],
      [53, 60, false, undefined, "2"],
    ]);
    expect(logs.map(lastIndex)).toEqual([52, 60]);
  });

  it("do not treat compacted entries as divergent", () => {
    const columns = columnsOf([log(11, 20, [10, "2"]), log(1, 20, [10, "1"], [10, "2"])]);
    expect(columns.map((it) => it.texts)).toEqual([
      [undefined, "1"],
      ["2", "2"],
    ]);
    expect(columns.some((it) => it.diverges)).toBe(false);
  });
});

it("clears a peer's published data when it restarts", () => {
  const published = new Published();
  const take = (...rows: [number, string, string][]) =>
    published.apply({ published: rows } as unknown as Frame);
  take([1, "role", "leader\tterm 2"], [2, "role", "follower"], [1, "log", "Log\t1\t0\t2 a b"]);
  expect(published.roles.get(1)).toEqual({ name: "leader", detail: "term 2" });
  expect(published.logs.get("Log")?.get(1)?.runs).toEqual([{ count: 2, text: "a b" }]);
  take([1, "reset", ""]);
  expect([...published.roles.keys()]).toEqual([2]);
  expect(published.logs.get("Log")?.size).toBe(0);
});

// Tests of merging the lab's log results with events received live.

import { expect, it } from "vitest";
import { append, join } from "../../src/log/lines";
import { isGap } from "../../src/model/log-buffer";
import { line } from "./log-line";

const names = (entries: readonly object[]) =>
  entries.map((e) => ("gap" in e ? `+${e.gap}` : (e as { id: string }).id));

it("merges fetched and live events at their overlap", () => {
  const found = ["1", "2", "3"].map((id) => line({ id, t: Number(id) }));
  const live = [{ gap: 4 }, line({ id: "3", t: 3 }), { gap: 2 }, line({ id: "9", t: 9 })];
  expect(names(join(found, live))).toEqual(["1", "2", "3", "+2", "9"]);
});

it("merges logs when either side is empty", () => {
  const live = [line({ id: "1" })];
  expect(join([], live)).toBe(live);
  expect(names(join([line({ id: "7" })], []))).toEqual(["7"]);
});

it("omits live events older than the last fetched event", () => {
  const found = [line({ id: "5", t: 5 })];
  const live = [line({ id: "4", t: 4 }), line({ id: "6", t: 6 })];
  expect(names(join(found, live)).filter((n) => !n.startsWith("+"))).toEqual(["5", "6"]);
});

it("appends a newer page without repeating a line", () => {
  const known = [line({ id: "1" }), line({ id: "2" })];
  expect(append(known, [line({ id: "2" }), line({ id: "3" })]).map((e) => e.id)).toEqual([
    ...["1", "2", "3"],
  ]);
  expect(append(known, [line({ id: "2" })])).toBe(known);
  expect(known.every((e) => !isGap(e))).toBe(true);
});

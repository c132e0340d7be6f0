// Tests that the page and the terminal use the same property labels.

import { expect, it } from "vitest";
import source from "../../../crates/core/src/property.rs?raw";
import { describe } from "../../src/log/format";
import { matches } from "../../src/model/log-buffer";
import { PROPERTY_LABELS } from "../../src/text/property-label";
import { describeViolation } from "../../src/text/sentences";
import { line } from "./log-line";

it("uses the same property labels as the SDK", () => {
  const table = /const LABELS.*?\n\];/s.exec(source)?.[0] ?? "";
  const pairs = [...table.matchAll(/\("(\w+)", "(\w+)"\)/g)].map((match) => match.slice(1));
  expect([...PROPERTY_LABELS]).toEqual(pairs);
});

it("applies property labels to violations but not to notes", () => {
  const event = { name: "journals_differ", text: "index 3" };
  expect(describe(line({ ...event, kind: "violated" }))).toBe("state_machine_safety · index 3");
  expect(describe(line({ ...event, kind: "note" }))).toBe("journals_differ · index 3");
  expect(describeViolation(event.name)).toBe('property "state_machine_safety" violated');
});

it("finds a violation in the log by its property's name or label", () => {
  const event = line({ kind: "violated", name: "journals_differ" });
  const isFound = (text: string) => matches(event, { kind: "", peer: "", text });
  expect(["journals", "machine_safety", "eventual"].map(isFound)).toEqual([true, true, false]);
});

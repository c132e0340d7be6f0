// Tests of converting search box input into queries.

import { describe, expect, it } from "vitest";
import { EXAMPLES, isPattern, parseQuery } from "../../src/search/query";

describe("searches", () => {
  it.each([
    ["dropped", { pattern: "dropped" }],
    [" sent push peer 3 ", { pattern: "sent push peer 3" }],
    ['"two words" peer 3', { pattern: '"two words" peer 3' }],
    ["peer 12", { pattern: "peer 12" }],
    ["rumor 17", { text: "rumor 17" }],
    ["  ", { text: "" }],
  ])("parse the query '%s'", (text, query) => {
    expect(parseQuery(text)).toEqual(query);
  });

  it("pass patterns to the lab unparsed", () => {
    const pattern = 'sent push then delivered "a then b" within 500ms on the same peer';
    expect(parseQuery(` ${pattern} `)).toEqual({ pattern });
    expect(isPattern('note "then"')).toBe(false);
    expect(isPattern("sent not followed by delivered within 1s")).toBe(true);
  });

  it("parse every example in the search box as a pattern", () => {
    for (const [text] of EXAMPLES) expect(parseQuery(text)).toEqual({ pattern: text });
  });
});

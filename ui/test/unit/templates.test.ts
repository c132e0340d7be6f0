// Sentence templates must read correctly with any protocol-supplied name and any count.

import { type ComponentChild, h, render } from "preact";
import { describe, expect, it } from "vitest";
import type { Mark } from "../../src/api/recording";
import type { Chart } from "../../src/api/trace";
import type { Run } from "../../src/api/types";
import { stubBrowser } from "./fake-browser";
import { line } from "./log-line";
import { modelOf } from "./run-model";

// The stubs stay in place: Preact may run effects after the last test.
stubBrowser({});

// Some of these modules read browser globals on import.
const { eventSummary } = await import("../../src/compare/difference");
const { Legend } = await import("../../src/graph/legend");
const { describe: describeEvent } = await import("../../src/log/format");
const { sampleSentence } = await import("../../src/plot/figure");
const { streamTitle } = await import("../../src/systems/replicas/text");
const { Field } = await import("../../src/setup/field");
const { parsePeers } = await import("../../src/spacetime/rows");
const { eventTitle } = await import("../../src/spacetime/causal-chain");
const { check } = await import("../../src/state/run-form");
const { countsSentence, peerSentence } = await import("../../src/states/view");
const { markSentence, moreMarks } = await import("../../src/strip/marks");
const { Totals } = await import("../../src/targets/totals");
const { nameAndText, outOf, plural, quoted } = await import("../../src/text/format");
const { describeCone, noPeerSentence, outcomeSentence, describeSize, targetsSentence, withSeed } =
  await import("../../src/text/sentences");

type Element = ReturnType<typeof stubBrowser>;

function draw(component: ComponentChild): Element {
  const body = stubBrowser({});
  render(component, body as unknown as HTMLElement);
  return body;
}

const textOf = (of: Element): string => `${of.data}${of.childNodes.map(textOf).join("")}`;

const attributesOf = (of: Element, name: string): string[] => [
  of.attributes.get(name) ?? "",
  ...of.childNodes.flatMap((child) => attributesOf(child, name)),
];

const mark = (of: Partial<Mark>): Mark => ({
  t: 0,
  kind: "note",
  peer: 0,
  name: "",
  text: "",
  event: null,
  ...of,
});

describe("protocol-supplied names", () => {
  it("are quoted, with a placeholder for blank names", () => {
    expect(["leader", "", " "].map(quoted)).toEqual(['"leader"', "(unnamed)", "(unnamed)"]);
  });

  it("are quoted in target summaries", () => {
    const of = (targets: Run["targets"]) => targetsSentence({ targets, peers: 5 });
    expect(of({ leader: { met: 5, peers: 5 } })).toBe('5 of 5 peers met target "leader"');
    expect(of({ "": { met: 1, peers: 1 } })).toBe("1 of 1 peer met target (unnamed)");
    expect(markSentence(mark({ kind: "target", name: "leader" }))).toBe(
      'all peers met target "leader"',
    );
    expect(markSentence(mark({ kind: "target", name: "", peer: 2 }))).toBe(
      "peer 2 met target (unnamed)",
    );
  });

  it("are quoted in violation messages", () => {
    const violated = mark({ kind: "violated", name: "reads are fresh", peer: 2, text: "stale" });
    expect(markSentence(violated)).toBe('property "reads are fresh" violated at peer 2: stale');
  });

  it("are quoted in statechart summaries", () => {
    const states = [
      { name: "waiting", parent: null, peers_now: 1 },
      { name: "in", parent: null, peers_now: 2 },
    ];
    const chart: Chart = { name: "c", initial: null, states, transitions: [] };
    expect(countsSentence(chart)).toBe('1 peer in "waiting", 2 in "in".');
    expect(peerSentence({ charts: [chart], peers: { 1: [["c", "in"]] } }, 1, "1")).toBe(
      'peer 1 is in "in".',
    );
  });

  it("are omitted from parameter totals", () => {
    const param = { name: "is_leader", kind: "expression" as const, default: "1" };
    for (const total of [1, 5]) {
      check.value = { ok: true, errors: [], totals: { is_leader: total } };
      const shown = draw(h(Field, { param })).byTestId("total-is_leader");
      expect(shown && textOf(shown)).toBe(`= ${total} in total`);
    }
  });

  it("are not duplicated in event descriptions", () => {
    const timer = (text: string) => line({ kind: "timer", name: "Again", text });
    expect(eventSummary(timer("Again"))).toBe("peer 1 timer Again");
    expect(eventSummary(timer("Again"), { 1: "redis" })).toBe("redis timer Again");
    expect(eventSummary(timer("Again(3)"))).toBe("peer 1 timer Again 3");
    expect(describeEvent(timer("Again { round: 3 }"))).toBe("Again: round 3");
    expect(describeEvent(timer("Against"))).toBe("Again · Against");
    expect(describeEvent(timer(""))).toBe("Again");
    expect(eventSummary(line({ kind: "sent", name: "Ping", other: 2, text: "Ping" }))).toBe(
      "peer 1 sent Ping to peer 2",
    );
    expect(nameAndText("agreement", "agreement is lost", ": ")).toBe("agreement is lost");
    expect(nameAndText("agreement", "two leaders", ": ")).toBe("agreement: two leaders");
    expect(nameAndText("", "two leaders", ": ")).toBe("two leaders");
  });

  it("leave no dangling words or punctuation when empty", () => {
    expect(describeEvent(line({ kind: "sent", other: 2 }))).toBe("message to 2");
    expect(describeEvent(line({ kind: "delivered", name: "Ping" }))).toBe("Ping");
    expect(describeEvent(line({ kind: "progress", value: 1, goal: 2 }))).toBe("1/2");
    expect(describeEvent(line({ kind: "measured", value: 7 }))).toBe("7");
    expect(describeEvent(line({ kind: "related" }))).toBe("none");
  });

  it("are quoted in event titles", () => {
    expect(eventTitle(line({ kind: "timer", name: "Again" }), "n1")).toBe(
      'Peer n1: timer "Again".',
    );
    expect(eventTitle(line({ kind: "crashed" }), "1")).toBe("Peer 1: crashed.");
    expect(eventTitle(line({ kind: "fault", name: "heal", peer: 0 }), "0")).toBe(
      'Run: fault "heal".',
    );
  });
});

describe("counts", () => {
  it("take singular or plural nouns in summaries", () => {
    expect([outOf(0, 1, "peer"), outOf(1, 2, "peer")]).toEqual(["0 of 1 peer", "1 of 2 peers"]);
    expect([1, 2].map((n) => plural(n, "match", "matches"))).toEqual(["1 match", "2 matches"]);
    expect([1, 2].map((n) => moreMarks(n, "crash"))).toEqual(["1 more crash", "2 more crashes"]);
    expect(describeSize({ mode: "sim", peers: 1 })).toBe("1 peer");
    expect([1, 2].map((peers) => describeSize({ mode: "processes", peers }))).toEqual([
      "1 process",
      "2 processes",
    ]);
    expect(describeCone(1, 1)).toBe("1 event on 1 peer");
    expect(noPeerSentence(2, 1)).toBe("There is no peer 2: this run has 1 peer.");
    expect(parsePeers("2", 1)).toEqual(new Error("there is no peer 2: this run has 1 peer"));
  });

  it("take a singular noun in tooltips and labels when they equal 1", () => {
    const model = modelOf(2, []);
    model.apply({ type: "frame", t: 0, kinds: [[0, 1, 1]] });
    expect(attributesOf(draw(h(Legend, { model })), "title")).toContain(
      "1 message, 1 byte. Click to hide.",
    );
  });

  it("are never shown as '0 of 0'", () => {
    expect(outOf(0, 0, "link")).toBe("no links");
    expect(describeCone(0, 1)).toBe("empty");
    expect(noPeerSentence("n1", 0)).toBe("There is no peer n1: this run has no peers yet.");
    const unused = { met: 0, peers: 0 };
    expect(targetsSentence({ targets: { unused }, peers: 3 })).toBe("3 peers, no target");
    const targets = { unused, leader: { met: 1, peers: 3 } };
    expect(targetsSentence({ targets, peers: 3 })).toBe('1 of 3 peers met target "leader"');
    const model = modelOf(3, []);
    model.run.targets = targets;
    expect(textOf(draw(h(Totals, { model })))).toMatch(/no peers met it.*1 of 3 peers met it/);
  });

  it("are phrased without ordinal suffixes", () => {
    expect(sampleSentence(2, 100)).toBe("Showing 1 row in 2; the CSV file has all 100.");
    expect(sampleSentence(1, 10)).toBe("");
  });
});

describe("optional values", () => {
  it("add no seed suffix when the seed is null", () => {
    expect([0, null].map((seed) => withSeed("flood", { seed }))).toEqual([
      "flood, seed 0",
      "flood",
    ]);
  });

  it("yield well-formed sentences for empty or punctuated errors", () => {
    const failed = (error: string) =>
      outcomeSentence({ ...modelOf(1, []).run, outcome: "failed", error });
    expect(failed("Disk full.")).toBe("Failed after 0 s: Disk full.");
    expect(failed("")).toBe("Failed after 0 s: no reason was reported.");
  });

  it("still yield a title for the update stream of a removed replica", () => {
    const stream = { slot: "gone.b", replica: "a removed replica", incarnation: "b", most: 1 };
    expect(streamTitle(stream)).toBe("updates from a removed replica, incarnation b");
  });
});

// Tests of experiment thumbnails, seed ranges, value lists and the run list.

import { describe, expect, it } from "vitest";
import type { Experiment, Param } from "../../src/api/types";
import { listedPoints, seedRange } from "../../src/setup/ranges";
import { firstSentence, thumbnailOf, topologyOf } from "../../src/setup/thumbnail-model";
import { stubBrowser } from "./fake-browser";

// The run list reads browser globals on import.
stubBrowser({});
const { choose, chosen } = await import("../../src/setup/runs");

function experiment(of: Partial<Experiment>): Experiment {
  return {
    ...{ name: "x", title: "X", about: "", protocol: "flood", modes: ["sim"], network: "" },
    ...{ parameters: [], faults: [], stop: "", source: "", broken: null },
    ...of,
  };
}

const peers: Param = { name: "peers", kind: "count", default: 6 };

describe("an experiment's thumbnail", () => {
  it("takes its topology from the source", () => {
    expect(topologyOf("topology = lambda p: random_graph(p.degree),").name).toBe("random");
    expect(topologyOf("topology = ring(2),")).toEqual({ name: "ring", reach: 2 });
    expect(topologyOf("# topology = ring(2)\ntopology = grid()").name).toBe("grid");
    expect(topologyOf("").name).toBe("random");
  });

  it("has the links of its topology", () => {
    const links = (source: string) =>
      thumbnailOf(experiment({ parameters: [peers], source })).links.map((l) => [l.from, l.to]);
    expect(links("topology = full()")).toHaveLength(15);
    expect(links("topology = ring()")).toEqual([
      [0, 1],
      [0, 5],
      [1, 2],
      [2, 3],
      [3, 4],
      [4, 5],
    ]);
    expect(links("topology = grid()")).toHaveLength(7);
  });

  it("shows partitions, crashes and loss", () => {
    const quiet = thumbnailOf(experiment({ parameters: [peers] }));
    expect(quiet.split || quiet.peers.some((p) => p.down)).toBe(false);
    const faults = [
      { at_s: 0, text: "partition: peers from 0 to 50 % | the rest" },
      { at_s: 1, text: "3 random peers crash" },
    ];
    const broken = thumbnailOf(experiment({ parameters: [peers], faults, network: "50 % loss" }));
    expect(broken.split).toBe(true);
    expect(broken.peers.filter((p) => p.down)).toHaveLength(2);
    expect(broken.links.some((l) => l.lost)).toBe(true);
  });

  it("deterministically shows twelve peers for a large run", () => {
    const many = experiment({ parameters: [{ ...peers, default: 1_000_000 }] });
    expect(thumbnailOf(many)).toEqual(thumbnailOf(many));
    expect(thumbnailOf(many).peers).toHaveLength(12);
  });

  it("is captioned with the first sentence of the description", () => {
    expect(firstSentence("30.5 % is lost. The rest arrives.")).toBe("30.5 % is lost.");
    expect(firstSentence("No end")).toBe("No end");
  });
});

describe("job forms", () => {
  it("parse seed ranges", () => {
    expect(seedRange("1..100")).toEqual({ seeds: [1, 100], count: 100 });
    expect(seedRange(" 7 ")).toEqual({ seeds: [7, 7], count: 1 });
    expect(seedRange("9..3")).toMatchObject({ problem: expect.stringContaining("write 3..9") });
    for (const problem of ["", "a..b", "1..", "-1", "1,2"])
      expect(seedRange(problem)).toHaveProperty("problem");
  });

  it("parse value lists according to the parameter's kind", () => {
    expect(listedPoints(peers, "10, 20,50")).toEqual({ points: [10, 20, 50] });
    expect(listedPoints(peers, "10,,20")).toHaveProperty("problem");
    expect(listedPoints(peers, "10,many")).toEqual({ problem: 'values: "many" is not a number' });
    const flag: Param = { name: "f", kind: "flag", default: true };
    expect(listedPoints(flag, "true, false")).toEqual({ points: [true, false] });
    const choice: Param = { name: "c", kind: "choice", default: "a", choices: ["a", "b"] };
    expect(listedPoints(choice, "a,c")).toEqual({ problem: 'values: "c" is not one of a, b' });
    const span: Param = { name: "s", kind: "span", default: "1s" };
    expect(listedPoints(span, "1s, 5s")).toEqual({ points: ["1s", "5s"] });
  });
});

describe("the run list", () => {
  it("drops the earliest selection when a ninth run is selected", () => {
    for (const id of "abcdefgh") choose(id, true);
    expect(chosen.value.join("")).toBe("abcdefgh");
    choose("i", true);
    expect(chosen.value.join("")).toBe("bcdefghi");
  });
});

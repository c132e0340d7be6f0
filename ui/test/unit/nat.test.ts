// Tests of NAT types and reachability.

import { expect, it } from "vitest";
import { natLabel, Reach, reachOf } from "../../src/model/nat";
import { spanOf } from "../../src/text/faults";
import { modelOf } from "./run-model";

it("the latest NAT fault before the cursor applies, even after a heal", () => {
  const model = modelOf(2, []);
  expect(natLabel(model, 1)).toBe("");
  const nat = (t: number, kind: string) => ({
    at: spanOf(t),
    fault: { nat: { peers: { numbers: [1] }, kind } },
  });
  model.run.plan = {
    faults: [nat(3, "public"), nat(1, "full_cone"), { at: spanOf(2), fault: "heal" }],
  };
  const labels = [0, 1, 2, 3].map((t) => {
    model.t = t;
    return natLabel(model, 1);
  });
  expect(labels).toEqual(["public", "full-cone NAT", "full-cone NAT", "public"]);
});

it("puncturing fails only between a symmetric NAT and one that filters by port", () => {
  const kinds = ["public", "full-cone", "restricted", "port-restricted", "symmetric"];
  const blocked = kinds.map((to) => kinds.filter((from) => reachOf(from, to) === Reach.Never));
  expect(blocked).toEqual([[], [], [], ["symmetric"], ["port-restricted", "symmetric"]]);
});

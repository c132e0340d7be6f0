// Builds a run model for tests from a peer count and links given as [from, to, kind, run time].

import type { Run } from "../../src/api/types";
import { RunModel } from "../../src/model/run";

export function modelOf(peers: number, links: [number, number, number, number][]): RunModel {
  const run: Run = {
    ...{ id: "r1", name: "r1", experiment: "flood", title: "Flood", mode: "sim", seed: 1, peers },
    ...{ state: "running", outcome: null, started: "", events: 0, live: true },
    ...{ virtual_seconds: 0, wall_seconds: 0, targets: {}, digest: null, folder: null, pids: [] },
    ...{ messages: { sent: 0, delivered: 0, dropped: 0, bytes: 0 }, error: null },
  };
  const model = new RunModel(run);
  const names = { communities: ["flood"], kinds: ["rumor", "digest"], targets: ["messages"] };
  model.apply({ type: "hello", run, peers, aggregated: false, ...names });
  for (const [from, to, kind, t] of links)
    model.apply({ type: "frame", t, edges: [[from, to, kind, 0, 1, 96, 0]] });
  return model;
}

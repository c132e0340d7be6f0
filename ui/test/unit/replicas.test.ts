// Tests of deriving replication progress from the replicas' gauges.

import { describe, expect, it } from "vitest";
import type { GaugeRow } from "../../src/api/types";
import { Gauges } from "../../src/model/gauges";
import { isOffered } from "../../src/state/views";
import { hasReplicas, lagOf, replicasOf } from "../../src/systems/replicas/model";
import { responseText } from "../../src/systems/replicas/responses";
import {
  cellSentence,
  lagSentence,
  streamName,
  streamTitle,
} from "../../src/systems/replicas/text";
import { modelOf } from "./run-model";

const NAMES = [
  ...["replica timestamp 2", "value timestamp 2", "replica timestamp 1", "value timestamp 1"],
  ...["replica timestamp 1.3fa", "replica timestamp F", "log", "calls", "offline", "cpu"],
  ...["member", "replica timestamp E", "replica timestamp 3.ab12cd34"],
];

function gauges(...rows: GaugeRow[]): Gauges {
  const of = new Gauges();
  of.apply(rows, NAMES);
  return of;
}

const label = String;

describe("replicas", () => {
  it("are identified by their replication gauges", () => {
    expect(hasReplicas(gauges([1, 9, 500]))).toBe(false);
    // A `log` gauge alone does not identify a replica.
    expect(hasReplicas(gauges([1, 6, 0]))).toBe(false);
    expect(hasReplicas(gauges([1, 6, 0], [1, 7, 0]))).toBe(true);
    expect(hasReplicas(gauges([1, 2, 1]))).toBe(true);
  });

  it("report received and executed counts per stream", () => {
    const { streams, rows } = replicasOf(
      gauges(
        [2, 0, 3],
        [2, 1, 2],
        [1, 0, 1],
        [1, 1, 1],
        [1, 2, 4],
        [1, 3, 4],
        [1, 6, 5],
        [3, 6, 0],
        [3, 7, 0],
      ),
    );
    expect(streams.map(({ slot, most }) => [slot, most])).toEqual([
      ["1", 4],
      ["2", 3],
    ]);
    expect(rows.map(({ peer, cells, log, calls }) => ({ peer, cells, log, calls }))).toEqual([
      {
        peer: 1,
        cells: [
          { held: 4, executed: 4 },
          { held: 1, executed: 1 },
        ],
        log: 5,
        calls: null,
      },
      {
        peer: 2,
        cells: [
          { held: 0, executed: 0 },
          { held: 3, executed: 2 },
        ],
        log: null,
        calls: null,
      },
      {
        peer: 3,
        cells: [
          { held: 0, executed: 0 },
          { held: 0, executed: 0 },
        ],
        log: 0,
        calls: 0,
      },
    ]);
  });

  it("have one stream per incarnation, with forced updates last", () => {
    const { streams } = replicasOf(gauges([1, 5, 1], [1, 4, 1], [1, 0, 1], [1, 2, 1]));
    expect(streams.map(({ slot }) => slot)).toEqual(["1", "1.3fa", "2", "F"]);
    expect(streams.map(streamTitle)).toEqual([
      "updates from replica 1",
      "updates from replica 1, incarnation 3fa",
      "updates from replica 2",
      "forced updates",
    ]);
  });

  it("have short stream names", () => {
    const { streams } = replicasOf(gauges([1, 12, 1], [1, 5, 1], [1, 2, 1]));
    expect(streams.map(streamName)).toEqual(["1", "3.ab12", "forced"]);
  });

  it("exclude the retired-stream counter from their streams", () => {
    expect(replicasOf(gauges([1, 2, 1], [1, 11, 3])).streams.map(({ slot }) => slot)).toEqual([
      "1",
    ]);
  });

  it("omit a retired update stream even if another replica still reports it", () => {
    const of = gauges([1, 2, 5], [1, 0, 3], [2, 2, 5], [2, 0, 4]);
    expect(replicasOf(of).streams.map(({ slot }) => slot)).toEqual(["1", "2"]);
    of.apply([[1, 0, 0]], NAMES);
    expect(replicasOf(of).streams.map(({ slot }) => slot)).toEqual(["1"]);
    expect(lagOf(replicasOf(of)).missing).toEqual([]);
  });

  it("exclude non-members from the lag", () => {
    const of = gauges([1, 2, 5], [2, 2, 9], [2, 10, 0], [1, 10, 1]);
    const replicas = replicasOf(of);
    expect(replicas.rows.map(({ member }) => member)).toEqual([true, false]);
    expect(lagOf(replicas)).toEqual({ all: 5, missing: [], pending: [[1, 5]] });
  });

  it("keep an empty row after a restart or seek", () => {
    const of = gauges([1, 2, 4], [2, 2, 4], [2, 8, 1]);
    expect(replicasOf(of).rows[1]?.service).toBe("offline");
    of.apply(
      [
        [2, 2, null],
        [2, 8, null],
      ],
      NAMES,
    );
    const { streams, rows } = replicasOf(of);
    expect(rows[1]).toMatchObject({
      peer: 2,
      cells: [{ held: 0, executed: 0 }],
      silent: true,
      service: "online",
    });
    expect(streams[0]?.most).toBe(4);
    of.clear();
    expect(replicasOf(of).rows.map(({ silent }) => silent)).toEqual([true, true]);
    expect(hasReplicas(of)).toBe(true);
  });

  it("have a one-sentence lag summary", () => {
    const of = gauges([1, 2, 5], [1, 3, 3], [2, 2, 4], [2, 3, 4]);
    const replicas = replicasOf(of);
    expect(lagOf(replicas)).toEqual({ all: 5, missing: [[2, 1]], pending: [[1, 2]] });
    expect(lagSentence(lagOf(replicas), 2, label)).toBe(
      "5 updates; replica 2 is missing 1; replica 1 has yet to execute 2.",
    );
    of.apply(
      [
        [1, 3, 5],
        [2, 2, 5],
        [2, 3, 5],
      ],
      NAMES,
    );
    expect(lagSentence(lagOf(replicasOf(of)), 2, label)).toBe(
      "5 updates, executed at all 2 replicas.",
    );
    expect(lagSentence({ all: 0, missing: [], pending: [] }, 3, label)).toBe(
      "no replica has an update yet.",
    );
    const many = [1, 2, 3, 4, 5].map((peer): [number, number] => [peer, 1]);
    expect(lagSentence({ all: 9, missing: many, pending: [] }, 6, label)).toBe(
      "9 updates; 5 replicas are missing updates.",
    );
    expect(cellSentence({ held: 5, executed: 3 }, 7)).toBe("received 5 of 7, executed 3");
    expect(cellSentence({ held: 7, executed: 7 }, 7)).toBe("received 7 of 7, executed 7");
    expect(cellSentence({ held: 0, executed: 0 }, 7)).toBe("received 0 of 7");
    expect(cellSentence({ held: 0, executed: 0 }, 0)).toBe("no updates yet");
  });
});

describe("the page", () => {
  it("still offers the replicas view after gauges are cleared", () => {
    const model = modelOf(3, []);
    expect(isOffered("replicas", model)).toBe(false);
    expect(isOffered("log", model)).toBe(true);
    model.apply({
      type: "frame",
      t: 1,
      dict: { measures: NAMES },
      gauges: [[1, 2, 7]],
      gauges_left_out: 3,
    });
    expect(model.gauges.of(1).get("replica timestamp 1")).toBe(7);
    expect(model.gauges.leftOut).toBe(3);
    expect(isOffered("replicas", model)).toBe(true);
    const { run, communities, kinds, targets } = model;
    const names = { communities, kinds, targets, measures: [] };
    model.apply({ type: "hello", run, peers: 3, aggregated: false, past: true, ...names });
    expect(model.gauges.of(1).size).toBe(0);
    expect(model.gauges.leftOut).toBe(0);
    expect(isOffered("replicas", model)).toBe(true);
  });

  it("extracts the result from a response", () => {
    const text =
      "Answers([Answered { ticket: 0, session: s0, result: Ok(Some(Ratings(Rating(Some(4.5))))), token: Token { label: ⟨1:2⟩, time: 7 } }])";
    expect(responseText({ text, name: "Answers" })).toBe("Rating(Some(4.5))");
    expect(responseText({ text: "Switched(Offline)", name: "Switched" })).toBe("Switched(Offline)");
    expect(responseText({ text: "", name: "Told" })).toBe("Told");
  });
});

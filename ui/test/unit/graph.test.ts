// Tests of the graph's layouts, groups, partitions, paths and hit testing.

import { describe, expect, it } from "vitest";
import type { PeerRow } from "../../src/api/types";
import { inPolygon } from "../../src/graph/lasso";
import { scale } from "../../src/graph/layout/mds";
import { geographic, sunflower } from "../../src/graph/layout/sites";
import { type Branch, branchesOf, forest, pathTo, radial } from "../../src/graph/layout/tree";
import { Arrangement } from "../../src/graph/paint/arrange";
import { hitLink } from "../../src/graph/paint/hit-test";
import { Links } from "../../src/graph/paint/links";
import { shortest } from "../../src/graph/paint/paths";
import { Scene, unitsOf } from "../../src/graph/paint/scene";
import { nearest, SpatialIndex } from "../../src/graph/spatial-index";
import { packed } from "../../src/graph/tree";
import { connected, grouping } from "../../src/model/grouping";
import { partitionAt, sidesOf } from "../../src/model/partition";
import type { RunModel } from "../../src/model/run";
import { sitesOf } from "../../src/model/sites";
import { restore, snapshot } from "../../src/model/snapshot";
import { modelOf } from "./run-model";

const span = (ms: number) => ({ secs: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 });
const REGIONS = {
  network: {
    latency: {
      regions: {
        names: ["eu", "us", "asia"],
        latency: [5, 40, 90, 40, 5, 80, 90, 80, 5].map(span),
      },
    },
  },
};

function distance(points: Float32Array, a: number, b: number): number {
  const at = (i: number) => points[i] ?? 0;
  return Math.hypot(at(2 * a) - at(2 * b), at(2 * a + 1) - at(2 * b + 1));
}

describe("the site layout", () => {
  it("preserves the ratios of planar distances", () => {
    const corners = [0, 0, 3, 0, 3, 4, 0, 4];
    const given = new Float64Array(16);
    for (let a = 0; a < 4; a++)
      for (let b = 0; b < 4; b++) given[4 * a + b] = distance(Float32Array.from(corners), a, b);
    const points = scale(given, 4);
    const unit = distance(points, 0, 1) / 3;
    expect(distance(points, 1, 2) / unit).toBeCloseTo(4, 3);
    expect(distance(points, 0, 2) / unit).toBeCloseTo(5, 3);
    expect(distance(points, 1, 3) / unit).toBeCloseTo(5, 3);
  });

  it("reads sites from a plan with regions or a latency matrix", () => {
    expect(sitesOf(REGIONS)?.names).toEqual(["eu", "us", "asia"]);
    expect(sitesOf(REGIONS)?.latency[2]).toBeCloseTo(0.09);
    const matrix = { sites: 2, round_trip_us: [100, 20_000, 20_000, 100] };
    expect(sitesOf({ network: { latency: { matrix } } })?.latency[1]).toBeCloseTo(0.01);
    expect(sitesOf({ network: { latency: { constant: span(5) } } })).toBeNull();
    expect(sitesOf(null)).toBeNull();
  });

  it("assigns peers to sites round-robin", () => {
    const sites = sitesOf(REGIONS);
    if (!sites) throw new Error("expected sites");
    const peers = Array.from({ length: 30 }, (_, i) => i + 1);
    const points = geographic(sites, peers);
    // Append three points for the centroids of the sites.
    const all = Float32Array.from([...points, 0, 0, 0, 0, 0, 0]);
    for (let i = 0; i < 30; i++)
      for (const axis of [0, 1])
        all[60 + 2 * (i % 3) + axis] =
          (all[60 + 2 * (i % 3) + axis] ?? 0) + (points[2 * i + axis] ?? 0) / 10;
    for (let i = 0; i < 30; i++) {
      const far = [0, 1, 2].map((site) => distance(all, i, 30 + site));
      expect(far.indexOf(Math.min(...far))).toBe(i % 3);
    }
  });

  it("gives every peer of a site a distinct position", () => {
    const spots = sunflower(200, 1, 2, 0.5);
    for (let i = 0; i < 200; i++) {
      expect(Math.hypot((spots[2 * i] ?? 0) - 1, (spots[2 * i + 1] ?? 0) - 2)).toBeLessThan(0.5);
      for (let j = 0; j < i; j++) expect(distance(spots, i, j)).toBeGreaterThan(0.02);
    }
  });
});

describe("the dissemination tree", () => {
  const branches: Branch[] = [
    { peer: 2, parent: 1, t: 0.1 },
    { peer: 3, parent: 1, t: 0.2 },
    { peer: 4, parent: 3, t: 0.3 },
  ];

  it("places peers on concentric rings by hop count", () => {
    const points = radial(branches, [1, 2, 3, 4]);
    const far = [0, 1, 2, 3].map((i) => Math.hypot(points[2 * i] ?? 0, points[2 * i + 1] ?? 0));
    expect(far[0]).toBeCloseTo(0);
    expect(far[1]).toBeCloseTo(0.5);
    expect(far[2]).toBeCloseTo(0.5);
    expect(far[3]).toBeCloseTo(1);
  });

  it("puts unreached peers on an outer ring", () => {
    const points = radial(branches, [1, 2, 3, 4, 5]);
    expect(Math.hypot(points[8] ?? 0, points[9] ?? 0)).toBeCloseTo(1.25);
  });

  it("returns the path from the root to a peer", () => {
    expect(pathTo(branches, 4)).toEqual([1, 3, 4]);
    expect(pathTo(branches, 1)).toEqual([1]);
  });

  it("breaks a cycle at the peer that was reached first", () => {
    const circle = [
      { peer: 2, parent: 1, t: 0.2 },
      { peer: 1, parent: 2, t: 0.1 },
      { peer: 3, parent: 2, t: 0.3 },
    ];
    const grown = forest(circle);
    expect(grown.map((b) => b.peer)).toEqual([2, 3]);
    expect(pathTo(grown, 3)).toEqual([1, 2, 3]);
    const points = radial(grown, [1, 2, 3]);
    expect(Math.max(...points.map(Math.abs))).toBeLessThanOrEqual(1.0001);
  });

  it("round-trips through its packed form", () => {
    expect(branchesOf(packed(branches))).toEqual(branches);
  });
});

describe("partitions", () => {
  const plan = {
    faults: [
      { at: span(6000), fault: "heal" },
      {
        at: span(3000),
        fault: { partition: { groups: [{ numbers: [2, 4] }, { share: { from: 0, to: 0.5 } }] } },
      },
    ],
  };

  it("are active from their start until they are healed", () => {
    expect(partitionAt(plan, 2.9)).toBeNull();
    expect(partitionAt(plan, 3)).toHaveLength(2);
    expect(partitionAt(plan, 5.9)).toHaveLength(2);
    expect(partitionAt(plan, 6)).toBeNull();
    expect(partitionAt(undefined, 6)).toBeNull();
  });

  it("assign each peer to the first matching side", () => {
    const sides = sidesOf(partitionAt(plan, 4) ?? [], 6);
    expect([...(sides?.of.slice(1) ?? [])]).toEqual([1, 0, 1, 0, 2, 2]);
    expect(sides?.counts).toEqual([2, 2, 2]);
    expect(sidesOf(["all"], 3)?.counts).toEqual([3]);
  });

  it("require a resolved peer list for random groups", () => {
    const drawn = { count: 2, draw: 1 };
    expect(sidesOf([{ random: drawn }], 6)).toBeNull();
    const sides = sidesOf([{ random: { ...drawn, peers: [2, 5] } }], 6);
    expect([...(sides?.of.slice(1) ?? [])]).toEqual([1, 0, 1, 1, 0, 1]);
  });
});

describe("groups", () => {
  it("are the weakly connected components", () => {
    const model = modelOf(6, [
      [3, 2, 0, 1],
      [3, 4, 0, 1],
      [6, 5, 0, 1],
    ]);
    const { of, counts, names } = connected(model.edges, 6);
    expect([...of.slice(1)]).toEqual([0, 1, 1, 1, 2, 2]);
    expect(counts).toEqual([1, 3, 2]);
    expect(names[1]).toBe("Component of peer 2");
  });

  it("ignore links whose messages were all lost", () => {
    const model = modelOf(2, []);
    model.apply({ type: "frame", t: 1, edges: [[1, 2, 0, 0, 3, 96, 3]] });
    expect(connected(model.edges, 2).counts).toEqual([1, 1]);
  });

  it("collapse two or more peers into one expandable disc", () => {
    const model = modelOf(4, [
      [1, 2, 0, 1],
      [2, 3, 0, 1],
      [3, 4, 0, 1],
    ]);
    model.run.plan = {
      network: {
        latency: { regions: { names: ["a", "b", "c"], latency: new Array(9).fill(span(5)) } },
      },
    };
    const groups = grouping(model, "place");
    expect(groups?.counts).toEqual([2, 1, 1]);
    expect([...unitsOf(model, null, groups, [])]).toEqual([-1, 2, 3]);
    expect([...unitsOf(model, null, groups, [0])]).toEqual([1, 2, 3, 4]);
    const scene = new Scene(model, unitsOf(model, null, groups, []), groups);
    const links = new Links();
    links.gather(model, scene, null, new Set());
    const ends = links.list.map((l) => [scene.units[l.from], scene.units[l.to]]);
    expect(ends).toEqual([
      [-1, 2],
      [2, 3],
      [3, -1],
    ]);
  });

  it("merge parallel links and omit intra-group links", () => {
    const model = modelOf(4, [
      [1, 3, 0, 1],
      [2, 4, 0, 2],
      [1, 2, 0, 3],
    ]);
    const groups = { of: Int32Array.from([-1, 0, 0, 1, 1]), names: ["a", "b"], counts: [2, 2] };
    const scene = new Scene(model, unitsOf(model, null, groups, []), groups);
    const links = new Links();
    links.gather(model, scene, null, new Set());
    expect(links.list).toHaveLength(1);
    expect(links.list[0]).toMatchObject({ from: 0, to: 1, count: 2, bytes: 192, last: 2 });
  });
});

describe("shortest paths", () => {
  const edgesOf = (links: [number, number][]) =>
    modelOf(
      9,
      links.map(([a, b]) => [a, b, 0, 1]),
    ).edges.list;

  it("follow the direction of messages", () => {
    const edges = edgesOf([
      [1, 2],
      [2, 3],
      [3, 4],
      [1, 5],
      [5, 4],
    ]);
    expect(shortest(edges, 1, 4)).toEqual({ peers: [1, 5, 4], forward: true });
  });

  it("fall back to undirected search", () => {
    const edges = edgesOf([
      [2, 1],
      [2, 3],
    ]);
    expect(shortest(edges, 1, 3)).toEqual({ peers: [1, 2, 3], forward: false });
    expect(shortest(edges, 1, 9)).toBeNull();
    expect(shortest(edges, 1, 1)).toEqual({ peers: [1], forward: true });
  });
});

describe("hit testing", () => {
  function placed(units: number[], coords: number[]) {
    return {
      ...{ units: Int32Array.from(units), coords: Float32Array.from(coords), sizes: null },
      ...{ gap: 1, inner: null, isNew: false },
    };
  }

  it("finds the same nearest disc as a linear scan", () => {
    let seed = 7;
    const random = () => {
      seed = (seed * 1103515245 + 12345) % 2147483648;
      return seed / 2147483648;
    };
    const spots = Array.from({ length: 400 }, random);
    const all = placed(
      Array.from({ length: 200 }, (_, i) => i + 1),
      spots,
    );
    const index = new SpatialIndex(all);
    for (let i = 0; i < 300; i++) {
      const at: [number, number] = [random() * 1.2 - 0.1, random() * 1.2 - 0.1];
      const far = (k: number) =>
        Math.hypot((spots[2 * k] ?? 0) - at[0], (spots[2 * k + 1] ?? 0) - at[1]);
      const best = [...all.units.keys()].reduce((a, b) => (far(b) < far(a) ? b : a));
      expect(nearest(index, at, () => 0.03)).toBe(
        far(best) <= Math.fround(0.03) + 1e-7 ? best : -1,
      );
    }
  });

  it("prefers a peer to the group that contains it", () => {
    const index = new SpatialIndex(placed([-1, 5], [0, 0, 0.4, 0]));
    expect(nearest(index, [0.35, 0], (i) => (i === 0 ? 1 : 0.1))).toBe(1);
    expect(nearest(index, [-0.3, 0], (i) => (i === 0 ? 1 : 0.1))).toBe(0);
  });

  it("hits a link only near its line or curve", () => {
    const model = modelOf(2, [[1, 2, 0, 1]]);
    const scene = new Scene(model, unitsOf(model, null, null, []), null);
    scene.coords = Float32Array.from([-1, 0, 1, 0]);
    const links = new Links();
    links.gather(model, scene, null, new Set());
    const view = [
      { x: 0, y: 0, scale: 100 },
      { width: 400, height: 200 },
    ] as const;
    const hit = (at: [number, number], curved: boolean) =>
      hitLink(links.list, scene, ...view, at, curved) !== null;
    expect(hit([200, 103], false)).toBe(true);
    expect(hit([200, 110], false)).toBe(false);
    // The curve's midpoint is offset from the straight line by 4.5 % of the link's length.
    expect(hit([200, 109], true)).toBe(true);
    expect(hit([200, 100], true)).toBe(false);
  });

  it("detects points inside a concave lasso", () => {
    const concave: [number, number][] = [
      [0, 0],
      [10, 0],
      [10, 10],
      [5, 2],
      [0, 10],
    ];
    expect(inPolygon([2, 2], concave)).toBe(true);
    expect(inPolygon([8, 3], concave)).toBe(true);
    expect(inPolygon([5, 8], concave)).toBe(false);
    expect(inPolygon([11, 1], concave)).toBe(false);
    expect(inPolygon([1, 1], [])).toBe(false);
  });
});

describe("an arrangement", () => {
  const sceneOf = (model: RunModel) => new Scene(model, unitsOf(model, null, null, []), null);

  it("keeps dragged positions when the scene is rebuilt", () => {
    const model = modelOf(12, []);
    const arrangement = new Arrangement(() => {});
    const before = sceneOf(model);
    expect(arrangement.place(before, "ring")).toBe(true);
    arrangement.drag(3, 0.2, 0.3, false);
    const after = sceneOf(model);
    expect(arrangement.place(after, "ring")).toBe(false);
    expect([...after.coords]).toEqual([...before.coords]);
    expect(after.coords[4]).toBeCloseTo(0.2);
  });

  it("uses the positions reported by the protocol", () => {
    const model = modelOf(2, []);
    model.apply({
      type: "frame",
      t: 1,
      positions: [
        [1, 0.5, 0.25],
        [2, 1, 1],
      ],
    });
    const scene = sceneOf(model);
    new Arrangement(() => {}).place(scene, "own");
    expect([...scene.coords]).toEqual([0, -0.5, 1, 1]);
  });
});

it("round-trips the run model through a cloned snapshot", () => {
  const model = modelOf(3, [
    [1, 2, 0, 0.5],
    [1, 2, 1, 1.5],
    [2, 3, 0, 1],
  ]);
  const rows: PeerRow[] = [[2, 3, 1, [[0, 4, 8]], [0], 77]];
  model.apply({ type: "frame", t: 2, peers: rows, labels: { 3: "ten" }, edges_hidden: 5 });
  const copy = restore(structuredClone(snapshot(model)));
  expect(copy.edges.list).toEqual(model.edges.list);
  expect(copy.edges.hidden).toBe(5);
  expect(copy.t).toBe(model.t);
  expect(copy.peers.targets(2)).toEqual([[0, 4, 8]]);
  expect([...copy.peers.status]).toEqual([...model.peers.status]);
  expect(copy.peers.label(3)).toBe("ten");
  expect(copy.caption(2)).toBe(model.caption(2));
});

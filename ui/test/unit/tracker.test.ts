// Tests of a tracker overlay's layout, node labels and change announcements.

import { describe, expect, it } from "vitest";
import { Status } from "../../src/model/peers";
import type { NodeStatus, OverlayStatus } from "../../src/systems/tracker/api";
import { OverlayGraphModel } from "../../src/systems/tracker/graph-model";
import { overlayLayout, pathCosts } from "../../src/systems/tracker/layout";
import { arranged, shortener } from "../../src/systems/tracker/model";
import {
  describeChanges,
  describeMembershipEvent,
  overlaySentence,
} from "../../src/systems/tracker/text";

const node = (port: number, more: Partial<NodeStatus> = {}): NodeStatus => ({
  ...{ node: `127.0.0.1:${port}`, standing: "alive", silent_s: 20 },
  ...{ incarnation: 1, reporters: [], ...more },
});

function overlay(nodes: NodeStatus[], links: OverlayStatus["links"] = []): OverlayStatus {
  const suspects = nodes.filter(({ standing }) => standing === "suspect").length;
  const totals = { nodes: nodes.length, suspects, links: links.length };
  return { totals, nodes, links, gone: [], log: [], silence_s: 180 };
}

describe("an overlay", () => {
  it("preserves links when sorting nodes by address", () => {
    const suspect = node(10_000, { standing: "suspect" });
    const now = arranged(
      overlay(
        [suspect, node(7000), node(8000)],
        [
          [0, 1, 30],
          [0, 2, 10],
          [1, 0, 20],
        ],
      ),
    );
    expect(now.nodes.map(({ short }) => short)).toEqual(["7000", "8000", "10000"]);
    expect(now.nodes[2]?.links).toEqual([
      { to: "127.0.0.1:8000", cost_ms: 10 },
      { to: "127.0.0.1:7000", cost_ms: 30 },
    ]);
    expect(now.links[2]).toEqual([0, 2, 20]);
    expect(overlaySentence(now)).toBe("3 nodes and 3 links; 1 node suspected.");
    expect(overlaySentence({ ...now, totals: { nodes: 5000, suspects: 0, links: 3 } })).toBe(
      "5,000 nodes and 3 links. Showing 3 nodes and 3 links.",
    );
  });

  it("labels nodes with the distinguishing part of their address", () => {
    const short = (...names: string[]) => names.map(shortener(names));
    expect(short("10.0.0.1:7000", "10.0.0.12:7000")).toEqual([".1", ".12"]);
    expect(short("10.0.0.1:7000", "10.0.1.1:7000")).toEqual(["10.0.0.1:7000", "10.0.1.1:7000"]);
    expect(short("a.example:7000", "b.example:7000")).toEqual(["a", "b"]);
    expect(short("a:7000", "b:7001")).toEqual(["a:7000", "b:7001"]);
  });

  it("spaces nodes by shortest path cost", () => {
    const links: [number, number, number][] = [
      [0, 1, 10],
      [1, 2, 10],
      [2, 3, 100],
    ];
    const far = pathCosts(5, links);
    expect([far[2], far[3], far[3 * 5], far[4]]).toEqual([20, 120, 120, 180]);
    const coords = overlayLayout(4, links);
    const apart = (a: number, b: number) =>
      Math.hypot(
        (coords[2 * a] ?? 0) - (coords[2 * b] ?? 0),
        (coords[2 * a + 1] ?? 0) - (coords[2 * b + 1] ?? 0),
      );
    expect(apart(0, 3)).toBeGreaterThan(2 * apart(0, 1));
    for (const count of [1, 2, 3, 400])
      for (const at of overlayLayout(count, links.slice(0, 1))) {
        expect(at).toBeGreaterThanOrEqual(0);
        expect(at).toBeLessThanOrEqual(1);
      }
  });

  it("updates its graph when nodes and links are removed", () => {
    const drawing = new OverlayGraphModel();
    const { model } = drawing;
    const [a, b, c] = [node(1), node(2, { silent_s: 120 }), node(3, { standing: "suspect" })];
    drawing.update(
      arranged(
        overlay(
          [a, b, c],
          [
            [0, 1, 10],
            [0, 2, 100],
          ],
        ),
      ),
    );
    expect([model.peers.label(2), model.peers.progress[2]]).toEqual(["2", 0.5]);
    expect(model.peers.status[3]).toBe(Status.Crashed);
    const [cheap, costly] = model.edges.list;
    expect(cheap?.count).toBeGreaterThan(2 * (costly?.count ?? 0));
    drawing.update(arranged(overlay([a, b], [[1, 0, 10]])));
    expect([model.peers.size, model.edges.list.length, model.edges.list[0]?.from]).toEqual([
      2, 1, 2,
    ]);
  });

  it("announces joins, suspicions and removals", () => {
    const before = arranged(overlay([node(1), node(2), node(3)]));
    const now = arranged(overlay([node(1), node(2, { standing: "suspect" }), node(4)]));
    expect(describeChanges(null, now)).toBeNull();
    expect(describeChanges(now, now)).toBeNull();
    expect(describeChanges(before, now)).toBe(
      "127.0.0.1:4 joined. 127.0.0.1:2 is suspected. 127.0.0.1:3 was removed.",
    );
    expect(describeMembershipEvent({ event: "REMOVE", by: "10.0.0.1:7000" })).toBe(
      "reported by 10.0.0.1:7000",
    );
  });
});

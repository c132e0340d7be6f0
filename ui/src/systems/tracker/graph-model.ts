// Adapts a tracker's overlay to the run model that the graph renders. Nodes become peers, numbered in list order.

import type { Frame, PeerRow, Run } from "../../api/types";
import { Status } from "../../model/peers";
import { RunModel } from "../../model/run";
import { overlayLayout } from "./layout";
import { type OverlayState, timeoutRemaining } from "./model";

/** Links up to this cost are drawn at full width. Above it, width falls logarithmically. */
const WIDE_MS = 0.2;
const WIDEST = 400;

const RUN: Run = {
  ...{ id: "", name: "", experiment: "", title: "", mode: "", seed: null, peers: 0, started: "" },
  ...{ state: "ended", outcome: null, virtual_seconds: 0, wall_seconds: 0, events: 0, live: false },
  ...{ messages: { sent: 0, delivered: 0, dropped: 0, bytes: 0 }, targets: {}, digest: null },
  ...{ error: null, folder: null, pids: [] },
};

export class OverlayGraphModel {
  readonly model = new RunModel(RUN);
  private drawn = "";

  /** Updates the model from the overlay's current state. */
  update(now: OverlayState): void {
    const peers = now.nodes.map((node, i): PeerRow => {
      const status = node.standing === "alive" ? Status.Up : Status.Crashed;
      return [i + 1, status, 0, [[0, timeoutRemaining(node, now.silence_s), 1]], [0], 0];
    });
    const key = JSON.stringify([now.nodes.map(({ node }) => node), now.links]);
    const isNew = key === this.drawn ? {} : this.reset(now);
    this.drawn = key;
    this.model.apply({ type: "frame", t: 0, peers, ...isNew });
  }

  /** Rebuilds the model from the current nodes and links, because `RunModel` cannot remove a link. */
  private reset({ nodes, links }: OverlayState): Partial<Frame> {
    const names = { communities: ["overlay"], kinds: ["link"], targets: ["life"] };
    const run = { ...RUN, peers: nodes.length };
    this.model.apply({ type: "hello", run, peers: nodes.length, aggregated: false, ...names });
    const coords = overlayLayout(nodes.length, links);
    return {
      labels: Object.fromEntries(nodes.map(({ short }, i) => [i + 1, short])),
      positions: nodes.map((_, i) => [i + 1, coords[2 * i] ?? 0.5, coords[2 * i + 1] ?? 0.5]),
      edges: links.map(([from, to, cost]) => {
        const weight = Math.min(WIDEST, WIDEST / Math.max(1, cost / WIDE_MS));
        return [from + 1, to + 1, 0, 0, weight, 0, 0, 0];
      }),
    };
  }
}

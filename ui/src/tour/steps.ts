// The tour's four steps: start a run, inspect it, rewind it and break it.

import type { RunModel } from "../model/run";
import { inPast } from "../state/cursor";
import { branchOpen, planFaults } from "../state/faults";
import { openModel } from "../state/open-run";
import { route } from "../state/route";

export interface Step {
  title: string;
  text: string;
  /** Selectors of the anchor element. The first visible match is used. */
  at: readonly string[];
  /** The card's position relative to the anchor. "inside" is the anchor's upper right corner. */
  side: "right" | "left" | "above" | "inside";
  /** Whether the step is complete. Called inside an effect. */
  done: () => boolean;
}

const peerSelected = () => route.value.at === "run" && route.value.peer !== null;
const byHand = (of: RunModel | null) => of !== null && (of.run.by_hand ?? 0) > 0;
const isBranch = (of: RunModel | null) => of?.run.parent != null;

export const STEPS: readonly Step[] = [
  {
    title: "Find a bug",
    text: "Rumormill finds bugs by running a protocol with many seeds, each with different faults. To search an experiment, choose Configure, then Explore seeds. To watch one run, click it.",
    at: ['.card:has([data-testid="experiment-flood"])', ".landing"],
    side: "right",
    done: () => openModel.value !== null,
  },
  {
    title: "Inspect a peer",
    text: "In the Graph view, each disc is a peer, and its ring shows progress toward its targets. Click one to see its targets, state and messages on the right.",
    at: [".pictures", '[data-testid="graph-canvas"]', ".panel.left"],
    side: "inside",
    done: peerSelected,
  },
  {
    title: "Rewind the run",
    text: "The timeline covers the whole run. Drag the cursor, or press ← to step back one event. The graph and the peer's state follow the cursor.",
    at: ['[data-testid="timeline"]'],
    side: "above",
    done: () => inPast.value,
  },
  {
    title: "Inject a fault",
    text: "Kill the peer, pause it, or cut a link. In a live run the fault applies immediately. At an earlier time it starts a branch, which you can compare with the original.",
    at: ['[data-testid="breaking"]', ".panel.right"],
    side: "left",
    done: () =>
      branchOpen.value ||
      byHand(openModel.value) ||
      isBranch(openModel.value) ||
      (openModel.value !== null && planFaults(openModel.value.run).length > 0),
  },
];

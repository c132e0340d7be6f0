// The tour's steps: find a bug, read its failure, then inspect, rewind and break the run.

import { computed } from "@preact/signals";
import { canFindBug, findBug } from "../setup/find-bug";
import { inPast } from "../state/cursor";
import { experiments } from "../state/gallery";
import { type Route, route, updateRoute } from "../state/route";
import { startWithDefaults } from "../state/run-form";

export interface Step {
  title: string;
  text: string;
  /** The kind of page on which the step makes sense. */
  page: Route["at"];
  /** Selectors of the anchor element. The first visible match is used. */
  at: readonly string[];
  /** The card's position relative to the anchor. "inside" is the anchor's upper right corner. */
  side: "right" | "left" | "above" | "inside";
  /** Whether the step is complete, although its page is still open. Called inside an effect. */
  done?: () => boolean;
  /** Completes the step for a user who presses Next. Without it, Next skips the step. */
  perform?: () => void;
  /** Whether the step ends by itself, and so has no Next. */
  waits?: boolean;
}

const peerSelected = () => route.value.at === "run" && route.value.peer !== null;

function showsOtherThanFailure(): boolean {
  const at = route.value;
  return at.at === "run" && !at.automatic && at.view !== "failure";
}

const FIND_A_BUG: readonly Step[] = [
  {
    title: "Find a bug",
    page: "bench",
    text: "Rumormill finds bugs by trying many seeds, each with different faults. Press Next to search Raft.",
    at: ['[data-testid="find-a-bug"]'],
    side: "right",
    perform: () => void findBug(),
  },
  {
    title: "Watch the search",
    page: "job",
    text: "Rumormill tries seeds until one fails, and shrinks that run to the faults that it needs. The tour continues when the failure is opened.",
    at: ['[data-testid="open-found"]', '[data-testid="job-progress"]'],
    side: "left",
    waits: true,
  },
  {
    title: "Read the failure",
    page: "run",
    text: "The heading names the property that broke, and the diagram shows the messages that led there. Click a message to inspect it.",
    at: [".failure figure"],
    side: "left",
    done: showsOtherThanFailure,
    perform: () => updateRoute({ view: "graph" }),
  },
];

/** The first step in a lab without Raft, such as that of a user's own crate. */
const START_A_RUN: Step = {
  title: "Run an experiment",
  page: "bench",
  text: "Click an experiment to watch one run. To search it for bugs, choose Configure, then Explore seeds.",
  at: ['.card:has([data-testid^="experiment-"])'],
  side: "right",
  perform: () => {
    const first = experiments.peek()?.find((of) => !of.broken);
    if (first) void startWithDefaults(first);
  },
};

const IN_A_RUN: readonly Step[] = [
  {
    title: "Inspect a peer",
    page: "run",
    text: "In the Graph view, each disc is a peer, and its ring shows progress toward its targets. Click one to see its targets, state and messages on the right.",
    at: [".pictures", '[data-testid="graph-canvas"]', ".panel.left"],
    side: "inside",
    done: peerSelected,
    perform: () => updateRoute({ peer: 1 }),
  },
  {
    title: "Rewind the run",
    page: "run",
    text: "The timeline covers the whole run. Drag the cursor, or press ← to step back one event. The graph and the peer's state follow the cursor.",
    at: ['[data-testid="timeline"]'],
    side: "above",
    done: () => inPast.value,
  },
  {
    title: "Inject a fault",
    page: "run",
    text: "Kill the peer, pause it, or cut a link. In a live run the fault applies immediately. At an earlier time it starts a branch, which you can compare with the original.",
    at: ['[data-testid="breaking"]', ".panel.right"],
    side: "left",
  },
];

/** The steps. There are none until the lab has listed an experiment that can run. */
export const steps = computed<readonly Step[]>(() => {
  if (!experiments.value?.some((of) => !of.broken)) return [];
  return canFindBug.value ? [...FIND_A_BUG, ...IN_A_RUN] : [START_A_RUN, ...IN_A_RUN];
});

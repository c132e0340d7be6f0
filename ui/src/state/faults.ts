// Manual fault injection. A fault applies to a live run at once, or to a draft branch if the cursor is in the past.

import { batch, computed, signal } from "@preact/signals";
import { LabError, sentenceOf } from "../api/client";
import { branch, type Fault, inject, secondsOf, type Timed } from "../api/faults";
import type { Run } from "../api/types";
import { showError, showToast } from "../frame/toast";
import { linkFaults } from "../inspector/fault-forms";
import { withHostNames } from "../model/hosts";
import { activeLinkFaults, areApart, isolation, uncutting } from "../model/link-faults";
import type { RunModel } from "../model/run";
import { parameterLabel } from "../setup/field";
import { span } from "../text/format";
import { cursor, inPast } from "./cursor";
import { loadRuns } from "./gallery";
import { openModel, refreshRun, watchRun } from "./open-run";
import { go, runRoute } from "./route";
import { type BranchDraft, NO_CHANGES, session, showDialog } from "./session";
import { refreshTimeline } from "./timeline";

/** How faults can be applied to the open run at the cursor. */
export type FaultMode = { can: "inject" } | { can: "branch" } | { can: "nothing"; why: string };

export const faultMode = computed<FaultMode>(() => {
  watchRun();
  const run = openModel.value?.present;
  if (!run) return { can: "nothing", why: "No run is open." };
  return faultModeOf(run, inPast.value);
});

/** Returns how faults can be applied to a run, given whether the cursor is in its past. */
export function faultModeOf(run: Run, past: boolean): FaultMode {
  const isRunning = run.live && run.state !== "ended";
  if (isRunning && !past) return { can: "inject" };
  if (run.mode === "sim")
    return run.folder || run.live
      ? { can: "branch" }
      : { can: "nothing", why: "This run was not recorded, so it cannot be branched." };
  return {
    can: "nothing",
    why: isRunning
      ? "Real processes cannot be rewound. Go live to inject faults."
      : "This run has ended, and only simulations can be branched.",
  };
}

/** Whether a request is in flight. */
export const busy = signal(false);

/** Injects faults into the open run, or adds them to the draft branch. */
export function applyFaults(...more: Fault[]): Promise<void> {
  return apply(more, null);
}

/** `summary` replaces the lab's description of the faults. */
async function apply(more: Fault[], summary: string | null): Promise<void> {
  const now = faultMode.peek();
  if (now.can === "nothing") showError(now.why);
  else if (now.can === "inject") await injectNow(more, summary);
  else {
    changeBranch({ faults: [...session.peek().branchDraft.peek().faults, ...more] });
    showDialog("branch");
  }
}

/** Returns the faults of the network to which the next one is added. */
function linkFaultsOf(model: RunModel) {
  const isLive = faultMode.peek().can === "inject";
  const pending = isLive ? [] : session.peek().branchDraft.peek().faults;
  // The last frame of a live run can be older than its last manual fault.
  const plan = planFaults(model.run);
  const manual = isLive ? plan.slice(plan.length - (model.run.by_hand ?? 0)) : [];
  const now = Math.max(model.now, ...manual.map((timed) => secondsOf(timed.at)));
  return activeLinkFaults(plan, now, pending);
}

/** Partitions peers from the rest. The sides of an existing partition stay apart. */
export async function isolate(model: RunModel, peers: number[]): Promise<void> {
  await applyFaults(isolation(linkFaultsOf(model), peers));
}

/** Ends the cut, the delay and the loss of a link, in one direction or in both. */
export async function resetLink(
  model: RunModel,
  link: [number, number],
  both: boolean,
): Promise<void> {
  const active = linkFaultsOf(model);
  if (areApart(active, link, model.size))
    return showError("A partition separates these peers. To end it, choose Heal all links.");
  const links: [number, number][] = both ? [link, [link[1], link[0]]] : [link];
  const faults = [...uncutting(active, links, model.size), ...linkFaults(link, null, both)];
  await apply(
    faults,
    `the link ${both ? "between" : "from"} peer ${link[0]} ${both ? "and" : "to"} peer ${link[1]} is reset`,
  );
}

async function injectNow(faults: Fault[], summary: string | null): Promise<void> {
  const of = openModel.peek();
  if (!of) return;
  busy.value = true;
  try {
    const { at_s, text } = await inject(of.run.id, faults);
    showToast(`At ${span(at_s)}: ${withHostNames(of, summary ?? text)}.`);
    refreshTimeline();
    await refreshRun();
  } catch (error) {
    showError(sentenceOf(error));
  } finally {
    busy.value = false;
  }
}

export function changeBranch(change: Partial<BranchDraft>): void {
  const { branchDraft } = session.peek();
  branchDraft.value = { ...branchDraft.peek(), ...change };
}

/** Starts the branch at the cursor and opens it. Returns an error message on failure. */
export async function startBranch(speed: string): Promise<string | null> {
  const run = openModel.peek()?.run;
  const at = cursor.peek();
  if (!run || !at) return "No run is open.";
  const { faults, values } = session.peek().branchDraft.peek();
  busy.value = true;
  try {
    const id = await branch(run.id, { at_s: at.t, faults, values, speed, record: true });
    go(runRoute(id));
    void loadRuns();
    return null;
  } catch (error) {
    const field = error instanceof LabError ? error.field : null;
    return field && field in values
      ? `${parameterLabel(field)}: ${sentenceOf(error)}`
      : sentenceOf(error);
  } finally {
    busy.value = false;
  }
}

/** Discards the draft branch. */
export function dropBranch(): void {
  batch(() => {
    changeBranch(NO_CHANGES);
    showDialog(null);
  });
}

/** Returns a run's faults in plan order. Manual faults come last. */
export function planFaults(run: Run): Timed[] {
  const plan = run.plan as { faults?: Timed[] } | null | undefined;
  return Array.isArray(plan?.faults) ? plan.faults : [];
}

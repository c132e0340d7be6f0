// Manual fault injection. A fault applies to a live run at once, or to a draft branch if the cursor is in the past.

import { batch, computed, signal } from "@preact/signals";
import { LabError } from "../api/client";
import { branch, type Fault, inject, type Timed } from "../api/faults";
import type { Run, Value } from "../api/types";
import { showError, showToast } from "../frame/toast";
import { withHostNames } from "../model/hosts";
import { parameterLabel } from "../setup/field";
import { describeFault } from "../text/faults";
import { span } from "../text/format";
import { cursor, inPast } from "./cursor";
import { loadRuns } from "./gallery";
import { openModel, refreshRun, watchRun } from "./open-run";
import { go, runRoute } from "./route";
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

/** The changes that a branch will apply. */
export interface BranchDraft {
  faults: Fault[];
  /** The parameters that change at the branch point. */
  values: Record<string, Value>;
}

const NOTHING: BranchDraft = { faults: [], values: {} };

export const branchDraft = signal<BranchDraft>(NOTHING);
export const branchOpen = signal(false);
export const saveOpen = signal(false);
/** Whether a request is in flight. */
export const busy = signal(false);

function sentence(error: unknown): string {
  return error instanceof LabError ? error.sentence : String(error);
}

/** Injects faults into the open run, or adds them to the draft branch. */
export async function applyFaults(...more: Fault[]): Promise<void> {
  const now = faultMode.peek();
  if (now.can === "nothing") showError(now.why);
  else if (now.can === "inject") for (const fault of more) await injectNow(fault);
  else {
    const { faults, values } = branchDraft.peek();
    batch(() => {
      branchDraft.value = { faults: [...faults, ...more], values };
      branchOpen.value = true;
    });
  }
}

async function injectNow(fault: Fault): Promise<void> {
  const of = openModel.peek();
  if (!of) return;
  busy.value = true;
  try {
    const { at_s, text } = await inject(of.run.id, fault);
    showToast(`At ${span(at_s)}: ${withHostNames(of, text || describeFault(fault, of.size))}.`);
    refreshTimeline();
    await refreshRun();
  } catch (error) {
    showError(sentence(error));
  } finally {
    busy.value = false;
  }
}

export function changeBranch(change: Partial<BranchDraft>): void {
  branchDraft.value = { ...branchDraft.peek(), ...change };
}

/** Starts the branch at the cursor and opens it. Returns an error message on failure. */
export async function startBranch(speed: string): Promise<string | null> {
  const run = openModel.peek()?.run;
  const at = cursor.peek();
  if (!run || !at) return "No run is open.";
  const { faults, values } = branchDraft.peek();
  busy.value = true;
  try {
    const id = await branch(run.id, { at_s: at.t, faults, values, speed, record: true });
    batch(() => {
      branchDraft.value = NOTHING;
      branchOpen.value = false;
    });
    go(runRoute(id));
    void loadRuns();
    return null;
  } catch (error) {
    const field = error instanceof LabError ? error.field : null;
    return field && field in values
      ? `${parameterLabel(field)}: ${sentence(error)}`
      : sentence(error);
  } finally {
    busy.value = false;
  }
}

/** Discards the draft branch. */
export function dropBranch(): void {
  batch(() => {
    branchDraft.value = NOTHING;
    branchOpen.value = false;
  });
}

/** Returns a run's faults in plan order. Manual faults come last. */
export function planFaults(run: Run): Timed[] {
  const plan = run.plan as { faults?: Timed[] } | null | undefined;
  return Array.isArray(plan?.faults) ? plan.faults : [];
}

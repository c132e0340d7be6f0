// What the user has selected or begun in the open run. The next run starts without it.

import { computed, signal } from "@preact/signals";
import type { Fault } from "../api/faults";
import type { Value } from "../api/types";
import { openModel } from "./open-run";

/** The changes that a branch will apply. */
export interface BranchDraft {
  faults: Fault[];
  /** The parameters that change at the branch point. */
  values: Record<string, Value>;
}

export const NO_CHANGES: BranchDraft = { faults: [], values: {} };

export const session = computed(() => ({
  model: openModel.value,
  /** The lassoed peers in ascending order. A single selected peer is stored in the URL instead. */
  lassoed: signal<number[]>([]),
  /** The peer that the graph brings into view. */
  peerToReveal: signal<{ peer: number } | null>(null),
  branchDraft: signal(NO_CHANGES),
  dialog: signal<"branch" | "save" | null>(null),
}));

export const lassoed = computed(() => session.value.lassoed.value);

export function setLasso(peers: Iterable<number>): void {
  session.peek().lassoed.value = [...new Set(peers)].sort((a, b) => a - b);
}

export function showDialog(name: "branch" | "save" | null): void {
  session.peek().dialog.value = name;
}

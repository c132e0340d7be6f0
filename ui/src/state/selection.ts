// The peers selected with the lasso. A single selected peer is stored in the URL instead.

import { signal } from "@preact/signals";

/** The lassoed peers in ascending order. Empty if there is no lasso selection. */
export const lassoed = signal<number[]>([]);

/** Replaces the lasso selection. */
export function setLasso(peers: Iterable<number>): void {
  lassoed.value = [...new Set(peers)].sort((a, b) => a - b);
}

// Fetches the dissemination tree while it is shown, and polls it while the run is in progress.

import { useEffect, useState } from "preact/hooks";
import { request, sentenceOf } from "../api/client";
import type { RunModel } from "../model/run";
import { type Branch, forest } from "./layout/tree";

const REQUEST_INTERVAL_MS = 1500;

interface TreeResponse {
  parents: [number, number, number][];
  reached: number;
  last: number | null;
}

/** The tree, or the error that prevented loading it. */
export interface Tree {
  branches: readonly Branch[];
  problem: string | null;
}

const NONE: Tree = { branches: [], problem: null };

/** Loads and refreshes a run's dissemination tree while `wanted` is true. */
export function useTree(model: RunModel, community: string | null, wanted: boolean): Tree {
  const [tree, setTree] = useState<Tree>(NONE);
  const { id, state } = model.run;
  useEffect(() => {
    if (!wanted) return setTree(NONE);
    let gone = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      const found = await fetchTree(id, community);
      if (gone) return;
      setTree((now) => (same(now, found) ? now : found));
      if (model.run.state !== "ended") timer = setTimeout(poll, REQUEST_INTERVAL_MS);
    };
    void poll();
    return () => {
      gone = true;
      clearTimeout(timer);
    };
  }, [id, community, wanted, state]);
  return tree;
}

async function fetchTree(run: string, community: string | null): Promise<Tree> {
  const query = community === null ? "" : `?community=${encodeURIComponent(community)}`;
  try {
    const answer = await request<TreeResponse>(`/api/runs/${encodeURIComponent(run)}/tree${query}`);
    const branches = answer.parents.map(([peer, parent, t]) => ({ peer, parent, t }));
    return { branches: forest(branches), problem: null };
  } catch (error) {
    return { branches: [], problem: sentenceOf(error) };
  }
}

function same(a: Tree, b: Tree): boolean {
  return a.problem === b.problem && a.branches.length === b.branches.length;
}

/** Packs tree edges for transfer to the render worker. */
export function packed(branches: readonly Branch[]): Float64Array {
  return Float64Array.from(branches.flatMap(({ peer, parent, t }) => [peer, parent, t]));
}

// Updates statecharts from the live log, because the lab serves them from a recording that lags by a second or more.

import type { Chart, Charts } from "../api/trace";
import { type Entry, isGap } from "../model/log-buffer";

/** Applies the log's state events to the charts. Reapplying events that are already recorded changes nothing. */
export function advanced(charts: Charts, entries: readonly Entry[]): Charts {
  const peers = { ...charts.peers };
  const moved = new Set<string>();
  // Ignore events before the last gap in the log, because events in the gap may supersede them.
  for (const entry of entries.slice(entries.findLastIndex(isGap) + 1)) {
    if (isGap(entry)) continue;
    const peer = String(entry.peer);
    if (entry.kind === "stopped" || entry.kind === "crashed") peers[peer] = [];
    if (entry.kind !== "entered" && entry.kind !== "exited") continue;
    const others = (peers[peer] ?? []).filter(
      ([of, state]) => of !== entry.community || state !== entry.name,
    );
    peers[peer] = entry.kind === "entered" ? [...others, [entry.community, entry.name]] : others;
    moved.add(peer);
  }
  for (const peer of moved) peers[peer] = withAncestors(charts.charts, peers[peer] ?? []);
  return { peers, charts: charts.charts.map((chart) => counted(chart, peers)) };
}

/** Returns a peer's active leaf states and their ancestors, and no other composite states. */
function withAncestors(charts: readonly Chart[], states: Charts["peers"][string]) {
  const out: Charts["peers"][string] = [];
  for (const [of, state] of states) {
    const all = charts.find((chart) => chart.name === of)?.states ?? [];
    if (all.some(({ parent }) => parent === state)) continue;
    const ancestors: string[] = [];
    let at: string | null = state;
    while (at !== null && !ancestors.includes(at)) {
      const inner: string = at;
      ancestors.unshift(inner);
      at = all.find(({ name }) => name === inner)?.parent ?? null;
    }
    for (const name of ancestors)
      if (!out.some((known) => known[0] === of && known[1] === name)) out.push([of, name]);
  }
  return out;
}

function counted(chart: Chart, peers: Charts["peers"]): Chart {
  const now = new Map<string, number>();
  for (const states of Object.values(peers))
    for (const [of, state] of states)
      if (of === chart.name) now.set(state, (now.get(state) ?? 0) + 1);
  const states = chart.states.map((state) => ({ ...state, peers_now: now.get(state.name) ?? 0 }));
  return { ...chart, states };
}

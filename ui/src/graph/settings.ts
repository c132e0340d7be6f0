// User settings shared by all graphs: layout, grouping, hidden message kinds and zoom requests.

import { computed, type Signal, signal } from "@preact/signals";
import { COLLAPSES, type Collapse } from "../model/grouping";
import { route } from "../state/route";
import { LAYOUTS, type Layout, type Measure } from "./worker-messages";

const routeOption = (key: "layout" | "collapse" | "by" | "bar") =>
  route.value.at === "run" ? route.value[key] : null;

/** The layout in the URL, or null for the default. */
export const layout = computed<Layout | null>(
  () => LAYOUTS.find((name) => name === routeOption("layout")) ?? null,
);
/** How peers are grouped. */
export const collapse = computed<Collapse>(
  () => COLLAPSES.find((name) => name === routeOption("collapse")) ?? "none",
);
/** The quantity that determines link width. */
export const by = computed<Measure>(() => (routeOption("by") === "bytes" ? "bytes" : "count"));

/** The gauge drawn as a bar at each peer, or null for no bars. */
export const bar = computed<string | null>(() => routeOption("bar"));

/** Indices of the hidden neighbor relations. */
export const hiddenRelations = signal<ReadonlySet<number>>(new Set());
/** Indices of the groups that the user has expanded into individual peers. */
export const opened = signal<number[]>([]);
/** The destination of the path drawn from the selected peer. */
export const goal = signal<number | null>(null);
/** Indices of the hidden message kinds. */
export const hiddenKinds = signal<ReadonlySet<number>>(new Set());
/** Incremented to make every graph zoom to fit. */
export const fitRequests = signal(0);

/** The kinds of simulated TCP's acknowledgements and retransmissions, which are hidden at first. */
const TRANSPORT_KINDS = ["TCP control", "TCP retransmission"];

export const transportKinds = (kinds: readonly string[]): number[] =>
  TRANSPORT_KINDS.map((name) => kinds.indexOf(name)).filter((kind) => kind >= 0);

export const toggleKind = (kind: number) => toggle(hiddenKinds, kind);
export const toggleRelation = (name: number) => toggle(hiddenRelations, name);

function toggle(hidden: Signal<ReadonlySet<number>>, one: number): void {
  const next = new Set(hidden.peek());
  if (!next.delete(one)) next.add(one);
  hidden.value = next;
}

export function toggleGroup(group: number): void {
  const now = opened.peek();
  opened.value = now.includes(group) ? now.filter((g) => g !== group) : [...now, group];
}

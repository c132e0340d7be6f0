// Hash-based routing. The URL holds the view state: #/experiment/flood, #/run/r1/log?peer=3&t=1.5,
// #/compare?runs=r1,r2, #/explore/j1, #/sweep/j2, #/store/127.0.0.1:40123, #/tracker/127.0.0.1:40231.

import { computed, signal } from "@preact/signals";
import { isJobKind, type JobKind } from "../api/jobs";

export const VIEWS = [
  "graph",
  "spacetime",
  "states",
  "metrics",
  "targets",
  "log",
  "replicas",
  "failure",
  "hosts",
] as const;
export type View = (typeof VIEWS)[number];

/** Maximum number of space-time rows in a URL. */
const ROWS_CHOSEN_MAX = 400;

export type Route =
  | { at: "bench"; experiment: string | null }
  | {
      at: "run";
      run: string;
      view: View;
      /** Whether the URL names no view, in which case the run's default view is selected. */
      automatic?: boolean;
      peer: number | null;
      /** The selected link, from sender to receiver. */
      link: [number, number] | null;
      /** The selected event. */
      event: string | null;
      /** The cursor time in seconds, or null to follow the run. */
      t: number | null;
      community: string | null;
      /** The graph's layout, grouping and link width. Null means the default. */
      layout: string | null;
      collapse: string | null;
      by: string | null;
      /** The gauge drawn as a bar at each peer. */
      bar: string | null;
      /** The space-time diagram's range in seconds, or null for the whole run. */
      span: [number, number] | null;
      /** The space-time diagram's peers, or null to let the lab select them. */
      rows: number[] | null;
      /** The trace search query. */
      find: string | null;
    }
  | { at: "compare"; runs: string[] }
  | { at: "job"; kind: JobKind; job: string }
  /** A service, identified by host:port. */
  | { at: "store"; address: string }
  | { at: "tracker"; address: string };

/** Parses a URL fragment. */
export function parse(hash: string): Route {
  const [path = "", search = ""] = hash.replace(/^#\/?/, "").split("?");
  const [head, name, view] = path.split("/").map(decode);
  if (head === "run" && name) {
    const query = new URLSearchParams(search);
    const t = Number.parseFloat(query.get("t") ?? "");
    const event = query.get("event");
    const known = VIEWS.find((v) => v === view);
    return {
      at: "run",
      run: name,
      view: known ?? "graph",
      ...(known ? {} : { automatic: true }),
      peer: peerid(query.get("peer")),
      link: linkOf(query.get("link")),
      event: event && /^\d{1,20}$/.test(event) ? event : null,
      t: Number.isFinite(t) && t >= 0 ? t : null,
      community: query.get("community"),
      layout: query.get("layout"),
      collapse: query.get("collapse"),
      by: query.get("by"),
      bar: query.get("bar") || null,
      span: spanOf(query.get("from"), query.get("to")),
      rows: rowsOf(query.get("rows")),
      find: query.get("find") || null,
    };
  }
  if (head === "compare") {
    const runs = new URLSearchParams(search).get("runs") ?? "";
    return { at: "compare", runs: runs.split(",").filter(Boolean) };
  }
  if (head && isJobKind(head) && name) return { at: "job", kind: head, job: name };
  if ((head === "store" || head === "tracker") && name) return { at: head, address: name };
  return { at: "bench", experiment: head === "experiment" && name ? name : null };
}

function peerid(text: string | null): number | null {
  const peer = Number(text);
  return Number.isSafeInteger(peer) && peer > 0 ? peer : null;
}

function linkOf(text: string | null): [number, number] | null {
  const [from, to] = (text ?? "").split("-").map(peerid);
  return from && to ? [from, to] : null;
}

function spanOf(from: string | null, to: string | null): [number, number] | null {
  const [a, b] = [Number.parseFloat(from ?? ""), Number.parseFloat(to ?? "")];
  return a >= 0 && b > a && Number.isFinite(b) ? [a, b] : null;
}

function rowsOf(text: string | null): number[] | null {
  const peers = (text ?? "")
    .split(",")
    .map(peerid)
    .filter((peer) => peer !== null);
  return peers.length > 0 ? [...new Set(peers)].slice(0, ROWS_CHOSEN_MAX) : null;
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Formats a route as a URL fragment. */
export function format(route: Route): string {
  if (route.at === "bench")
    return route.experiment ? `#/experiment/${encodeURIComponent(route.experiment)}` : "#/";
  if (route.at === "compare")
    return `#/compare?runs=${route.runs.map(encodeURIComponent).join(",")}`;
  if (route.at === "store" || route.at === "tracker")
    return `#/${route.at}/${encodeURIComponent(route.address).replaceAll("%3A", ":")}`;
  if (route.at !== "run") return `#/${route.kind}/${encodeURIComponent(route.job)}`;
  const query = new URLSearchParams();
  if (route.peer !== null) query.set("peer", String(route.peer));
  if (route.link !== null) query.set("link", route.link.join("-"));
  if (route.event !== null) query.set("event", route.event);
  if (route.t !== null) query.set("t", String(Number(route.t.toFixed(9))));
  for (const key of ["community", "layout", "collapse", "by", "bar"] as const)
    if (route[key] !== null) query.set(key, route[key]);
  if (route.span !== null) {
    query.set("from", String(Number(route.span[0].toFixed(9))));
    query.set("to", String(Number(route.span[1].toFixed(9))));
  }
  if (route.rows !== null) query.set("rows", route.rows.join(","));
  if (route.find !== null) query.set("find", route.find);
  const search = query.toString();
  const view = route.automatic ? "" : `/${route.view}`;
  return `#/run/${encodeURIComponent(route.run)}${view}${search ? `?${search}` : ""}`;
}

const here = () => (typeof location === "undefined" ? "" : location.hash);

export const route = signal<Route>(parse(here()));

/** Returns the route of a run with nothing selected, in its default view unless one is given. */
export function runRoute(
  run: string,
  change: Partial<Extract<Route, { at: "run" }>> = {},
): Extract<Route, { at: "run" }> {
  const nothing = {
    ...{ peer: null, link: null, event: null, t: null, community: null },
    ...{ layout: null, collapse: null, by: null, bar: null },
  };
  const whole = { span: null, rows: null, find: null };
  const view = change.view ? { view: change.view } : { view: "graph" as const, automatic: true };
  return { at: "run", run, ...view, ...nothing, ...whole, ...change };
}

export const selectedPeer = computed(() => (route.value.at === "run" ? route.value.peer : null));

/** Navigates to a route, adding an entry to the browser's history. */
export function go(to: Route): void {
  const hash = format(to);
  if (hash !== here()) history.pushState(null, "", hash);
  route.value = parse(hash);
}

/** Extends a route change so that selecting a peer, link or event clears the previous selection. */
function selecting(change: Partial<Extract<Route, { at: "run" }>>) {
  if (change.peer == null && change.link == null && change.event == null) return change;
  return { peer: null, link: null, event: null, ...change };
}

/** Updates the current run's route without adding a history entry. */
export function updateRoute(change: Partial<Extract<Route, { at: "run" }>>): void {
  const now = route.peek();
  if (now.at !== "run") return;
  const hash = format({ ...now, ...selecting(change), ...(change.view && { automatic: false }) });
  if (hash !== here()) history.replaceState(null, "", hash);
  route.value = parse(hash);
}

/** Follows back and forward navigation and manual edits of the URL. */
export function followUrl(): void {
  const follow = () => {
    route.value = parse(here());
  };
  addEventListener("hashchange", follow);
  addEventListener("popstate", follow);
}

/** Removes the token from the address bar. The lab has already set its cookie. */
export function hideToken(): void {
  const address = new URL(location.href);
  if (!address.searchParams.has("token")) return;
  address.searchParams.delete("token");
  history.replaceState(null, "", address.pathname + address.search + address.hash);
}

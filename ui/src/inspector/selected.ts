// The current selection, taken from the URL or the lasso.

import { route, updateRoute } from "../state/route";
import { lassoed, setLasso } from "../state/session";

export type Selected =
  | { kind: "event"; event: string }
  | { kind: "link"; link: [number, number] }
  | { kind: "peer"; peer: number }
  | { kind: "many"; peers: number[] }
  | { kind: "run" };

export function selected(): Selected {
  const at = route.value;
  if (at.at !== "run") return { kind: "run" };
  if (at.event !== null) return { kind: "event", event: at.event };
  if (at.link !== null) return { kind: "link", link: at.link };
  if (at.peer !== null) return { kind: "peer", peer: at.peer };
  if (lassoed.value.length > 0) return { kind: "many", peers: lassoed.value };
  return { kind: "run" };
}

export function clearSelection(): void {
  setLasso([]);
  updateRoute({ peer: null, link: null, event: null });
}

// Keyboard input for the diagram: moving between events, zooming, and stepping through search results.

import { nextResult } from "../search/state";
import { seekEvent } from "../state/cursor";
import { updateRoute } from "../state/route";
import { GUTTER_PX, type Span, xOf, yOf } from "./geometry";
import { eventOf, type Hit } from "./hit-test";
import type { Mark, Scene } from "./scene";
import type { EventCones } from "./selection";
import type { Viewport } from "./viewport";

interface KeyContext {
  scene: Scene | null;
  span: Span;
  selected: EventCones | null;
  showAll: () => void;
}

/** Highlights the item that the keyboard has moved to, as hovering would. */
export type Point = (hit: Hit | null, at: [number, number] | null) => void;

/** Handles a key press. Returns whether it was consumed. */
export function press(
  event: KeyboardEvent,
  props: KeyContext,
  viewport: Viewport | null,
  point: Point,
): boolean {
  if (!viewport || event.ctrlKey || event.metaKey || event.altKey) return false;
  const middle = GUTTER_PX + viewport.width / 2;
  switch (event.key) {
    case "+":
    case "=":
      viewport.zoomTime(middle, 1.6);
      return true;
    case "-":
      viewport.zoomTime(middle, 1 / 1.6);
      return true;
    case "f":
      props.showAll();
      return true;
    case "n":
    case "N":
      nextResult(event.key === "n" ? 1 : -1);
      return true;
    case "Enter":
      return select(props, viewport);
    case "Escape":
      point(null, null);
      if (!props.selected) return false;
      updateRoute({ event: null });
      return true;
    case "ArrowLeft":
    case "ArrowRight":
    case "ArrowUp":
    case "ArrowDown":
      // Leave Shift-arrow to the global shortcut, which moves the cursor by one second.
      return !event.shiftKey && moveHighlight(event.key, props, viewport, point);
    default:
      return false;
  }
}

/** Selects the highlighted event. If it is already selected, seeks to it. */
function select(props: KeyContext, viewport: Viewport): boolean {
  const { hover } = viewport.overlay;
  const event = eventOf(hover) ?? props.selected?.event.id ?? null;
  if (!event) return false;
  if (event === props.selected?.event.id) seekEvent(event);
  else updateRoute({ event, link: null });
  return true;
}

/** Moves the highlight along a peer's events, or to the nearest event in an adjacent row. */
function moveHighlight(key: string, props: KeyContext, viewport: Viewport, point: Point): boolean {
  const { scene } = props;
  if (!scene || scene.density) return false;
  const from = pointed(props, viewport);
  // If the diagram was focused by mouse and nothing is selected, arrow keys move the time cursor.
  if (!from && !document.activeElement?.matches(":focus-visible")) return false;
  const next = from ? neighbor(scene, from, key) : firstVisible(scene, props.span);
  if (!next) return true;
  const { frame } = viewport;
  const x = xOf(frame, next.event.t);
  if (x < GUTTER_PX || x > frame.width - 8) viewport.pan(frame.width / 2 - x, 0);
  viewport.reveal(next.row);
  const y = yOf(viewport.frame, next.row);
  point({ at: "event", mark: next }, [xOf(viewport.frame, next.event.t), y]);
  return true;
}

function pointed(props: KeyContext, viewport: Viewport): Mark | undefined {
  const { hover } = viewport.overlay;
  if (hover?.at === "event") return hover.mark;
  return props.scene?.byId.get(props.selected?.event.id ?? "");
}

function firstVisible(scene: Scene, [from]: Span): Mark | undefined {
  return scene.marks.find((mark) => mark.event.t >= from);
}

function neighbor(scene: Scene, from: Mark, key: string): Mark | undefined {
  const row = scene.byRow[from.row] ?? [];
  const at = row.indexOf(from);
  if (key === "ArrowLeft") return row[at - 1];
  if (key === "ArrowRight") return row[at + 1];
  const step = key === "ArrowUp" ? -1 : 1;
  for (let next = from.row + step; next >= 0 && next < scene.byRow.length; next += step) {
    const near = nearest(scene.byRow[next] ?? [], from.event.t);
    if (near) return near;
  }
  return undefined;
}

function nearest(marks: readonly Mark[], t: number): Mark | undefined {
  let best: Mark | undefined;
  for (const mark of marks)
    if (!best || Math.abs(mark.event.t - t) < Math.abs(best.event.t - t)) best = mark;
  return best;
}

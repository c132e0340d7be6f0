// Pointer input for the graph. The wheel zooms, dragging pans or moves a peer, Shift-drag draws a lasso, a click
// selects, and Ctrl-click shows the path to a peer.

import type { Viewport } from "./viewport";

/** A press that moves no further than this is a click. */
const CLICK_PX = 4;
/** Minimum distance between the points of a lasso. */
const LASSO_STEP_PX = 4;

type Point = [number, number];

/** Receives pointer gestures. The index is -1 if there is no disc under the pointer. */
export interface PointerListener {
  hovered(index: number, at: Point): void;
  left(): void;
  clicked(index: number, at: Point, more: boolean): void;
  /** Reports the lasso drawn so far, or null once it is finished or cancelled. */
  drawing(lasso: Point[] | null): void;
  lassoed(lasso: Point[]): void;
}

interface Press {
  at: Point;
  last: Point;
  hit: number;
  far: boolean;
  lasso: Point[] | null;
}

/** Attaches the pointer handlers to an element. Returns a function that removes them. */
export function attachPointer(
  on: HTMLElement,
  viewport: Viewport,
  listener: PointerListener,
): () => void {
  let press: Press | null = null;
  const positionOf = (event: MouseEvent): Point => {
    const box = on.getBoundingClientRect();
    return [event.clientX - box.left, event.clientY - box.top];
  };

  const down = (event: PointerEvent) => {
    // Pointer capture would swallow clicks on buttons inside the graph.
    if (event.button !== 0 || (event.target as Element).closest("button")) return;
    const at = positionOf(event);
    on.setPointerCapture(event.pointerId);
    const lasso = event.shiftKey ? [at] : null;
    press = { at, last: at, hit: lasso ? -1 : viewport.hit(at), far: false, lasso };
  };

  const move = (event: PointerEvent) => {
    const at = positionOf(event);
    if (!press) {
      const index = viewport.hit(at);
      on.style.cursor = event.shiftKey ? "crosshair" : index >= 0 ? "pointer" : "grab";
      listener.hovered(index, at);
      return;
    }
    press.far ||= Math.hypot(at[0] - press.at[0], at[1] - press.at[1]) > CLICK_PX;
    if (press.far) drag(press, at);
  };

  const drag = (held: Press, at: Point) => {
    listener.left();
    if (held.lasso) {
      if (Math.hypot(at[0] - held.last[0], at[1] - held.last[1]) < LASSO_STEP_PX) return;
      held.lasso.push(at);
      listener.drawing(held.lasso);
    } else {
      on.style.cursor = "grabbing";
      const isPeer = held.hit >= 0 && !viewport.model.aggregated;
      if (isPeer) viewport.drag(held.hit, at, true);
      else viewport.pan(at[0] - held.last[0], at[1] - held.last[1]);
    }
    held.last = at;
  };

  const up = (event: PointerEvent) => {
    const was = press;
    press = null;
    if (!was) return;
    on.style.cursor = "grab";
    if (was.lasso) {
      listener.drawing(null);
      if (was.far) listener.lassoed(was.lasso);
    } else if (!was.far) listener.clicked(was.hit, was.at, event.ctrlKey || event.metaKey);
    else if (was.hit >= 0 && !viewport.model.aggregated)
      viewport.drag(was.hit, positionOf(event), false);
  };

  const cancel = () => {
    press = null;
    listener.drawing(null);
  };

  const leave = () => {
    if (!press) listener.left();
  };

  const wheel = (event: WheelEvent) => {
    event.preventDefault();
    // Normalize pixel and line deltas to wheel notches. One notch zooms by 20 %.
    const step = event.deltaMode === 0 ? event.deltaY / 100 : event.deltaY / 3;
    viewport.zoom(positionOf(event), 1.2 ** -Math.max(-4, Math.min(4, step)));
  };

  const double = (event: MouseEvent) => viewport.centre(positionOf(event));

  on.addEventListener("pointerdown", down);
  on.addEventListener("pointermove", move);
  on.addEventListener("pointerup", up);
  on.addEventListener("pointercancel", cancel);
  on.addEventListener("pointerleave", leave);
  on.addEventListener("wheel", wheel, { passive: false });
  on.addEventListener("dblclick", double);
  return () => {
    on.removeEventListener("pointerdown", down);
    on.removeEventListener("pointermove", move);
    on.removeEventListener("pointerup", up);
    on.removeEventListener("pointercancel", cancel);
    on.removeEventListener("pointerleave", leave);
    on.removeEventListener("wheel", wheel);
    on.removeEventListener("dblclick", double);
  };
}

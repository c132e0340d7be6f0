// Pointer input for the diagram. The wheel zooms time, or rows with Shift. Dragging pans, or moves the cursor when on
// the axis. A click selects an event or seeks.

import { AXIS_PX, GUTTER_PX, rowAt, timeAt } from "./geometry";
import { eventOf, type Hit } from "./hit-test";
import type { Viewport } from "./viewport";

/** A press that moves no further than this is a click. */
const CLICK_PX = 4;

export interface PointerListener {
  hovered(hit: Hit | null, at: [number, number]): void;
  clicked(hit: Hit): void;
  /** Called when a peer's label is clicked. */
  named(peer: number): void;
  /** Called while the cursor is dragged along the axis. */
  scrubbed(t: number): void;
}

interface Press {
  start: [number, number];
  last: [number, number];
  far: boolean;
  axis: boolean;
}

/** Returns the CSS cursor that indicates what a press would do. */
function cursorOver(hit: Hit | null, [x, y]: [number, number]): string {
  if (y < AXIS_PX) return "ew-resize";
  if (x < GUTTER_PX || eventOf(hit)) return "pointer";
  return "crosshair";
}

/** Attaches the pointer handlers to an element. Returns a function that removes them. */
export function attachPointer(
  on: HTMLElement,
  viewport: Viewport,
  listener: PointerListener,
): () => void {
  let press: Press | null = null;
  const positionOf = (event: MouseEvent): [number, number] => {
    const box = on.getBoundingClientRect();
    return [event.clientX - box.left, event.clientY - box.top];
  };
  const scrub = ([x]: [number, number]) =>
    listener.scrubbed(Math.max(0, Math.min(viewport.end, timeAt(viewport.frame, x))));

  const peerNamed = ([x, y]: [number, number]) =>
    x < GUTTER_PX && y > AXIS_PX ? viewport.scene?.peers[rowAt(viewport.frame, y)] : undefined;

  const down = (event: PointerEvent) => {
    if (event.button !== 0) return;
    const at = positionOf(event);
    on.setPointerCapture(event.pointerId);
    press = { start: at, last: at, far: false, axis: at[1] < AXIS_PX };
    if (press.axis) scrub(at);
  };

  const move = (event: PointerEvent) => {
    const at = positionOf(event);
    if (!press) {
      const inside = at[0] >= GUTTER_PX && at[1] >= AXIS_PX;
      const hit = inside ? viewport.hit(...at) : null;
      on.style.cursor = cursorOver(hit, at);
      listener.hovered(hit, at);
      return;
    }
    if (press.axis) {
      scrub(at);
      return;
    }
    press.far ||= Math.hypot(at[0] - press.start[0], at[1] - press.start[1]) > CLICK_PX;
    if (!press.far) return;
    on.style.cursor = "grabbing";
    listener.hovered(null, at);
    viewport.pan(at[0] - press.last[0], at[1] - press.last[1]);
    press.last = at;
  };

  const up = (event: PointerEvent) => {
    const was = press;
    press = null;
    if (!was || was.axis || was.far) return;
    const at = positionOf(event);
    const peer = peerNamed(at);
    const hit = viewport.hit(...at);
    if (peer !== undefined) listener.named(peer);
    else if (hit && at[0] >= GUTTER_PX) listener.clicked(hit);
  };

  const cancel = () => {
    press = null;
  };

  const wheel = (event: WheelEvent) => {
    event.preventDefault();
    const [x, y] = positionOf(event);
    // Browsers report the wheel as horizontal while Shift is held.
    const delta = event.deltaY || event.deltaX;
    const sideways = event.deltaX !== 0 && !event.shiftKey;
    if (sideways && Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
      viewport.pan(-event.deltaX, 0);
      return;
    }
    // Normalize pixel and line deltas to wheel notches. One notch zooms by 25 %.
    const step = event.deltaMode === 0 ? delta / 100 : delta / 3;
    const factor = 1.25 ** -Math.max(-4, Math.min(4, step));
    if (event.shiftKey) viewport.zoomRows(y, factor);
    else viewport.zoomTime(x, factor);
  };

  const leave = () => listener.hovered(null, [0, 0]);

  on.addEventListener("pointerdown", down);
  on.addEventListener("pointermove", move);
  on.addEventListener("pointerup", up);
  on.addEventListener("pointercancel", cancel);
  on.addEventListener("pointerleave", leave);
  on.addEventListener("wheel", wheel, { passive: false });
  return () => {
    on.removeEventListener("pointerdown", down);
    on.removeEventListener("pointermove", move);
    on.removeEventListener("pointerup", up);
    on.removeEventListener("pointercancel", cancel);
    on.removeEventListener("pointerleave", leave);
    on.removeEventListener("wheel", wheel);
  };
}

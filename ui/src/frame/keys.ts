// Global keyboard shortcuts. They are disabled while the user types in a field.

import { fitRequests } from "../graph/settings";
import { clearSelection } from "../inspector/selected";
import { Status } from "../model/peers";
import { cursor, goLive, seek, seekEvent, step } from "../state/cursor";
import { applyFaults, isolate } from "../state/faults";
import { openModel } from "../state/open-run";
import { route, updateRoute, VIEWS } from "../state/route";
import { lassoed } from "../state/session";
import { nextMark, timeline } from "../state/timeline";
import { isOffered } from "../state/views";
import { shiftPlaySpeed, togglePlay } from "../strip/playback";
import { helpOpen } from "./help";

/** Handles a key press. Returns false if the shortcut does not apply. */
type KeyHandler = () => boolean;

/** Returns whether the focused control should handle the key instead. */
function belongsToControl(event: KeyboardEvent): boolean {
  const at = event.target;
  if (!(at instanceof HTMLElement)) return false;
  if (at.isContentEditable || /^(SELECT|TEXTAREA)$/.test(at.tagName)) return true;
  if (at instanceof HTMLInputElement)
    return !["checkbox", "radio"].includes(at.type) || /^( |Arrow.*)$/.test(event.key);
  if (at.closest("dialog[open]")) return event.key !== "?";
  if (at.closest(".rows") && /^(Home|End)$/.test(event.key)) return true;
  // Leave Space to a focused button, summary or link.
  return event.key === " " && at.closest("button, summary, a") !== null;
}

function seconds(by: number): boolean {
  const at = cursor.peek();
  if (!at) return false;
  seek(at.t + by);
  return true;
}

function steps(by: number): boolean {
  if (!cursor.peek()) return false;
  step(by);
  return true;
}

function toMark(back: boolean): boolean {
  const at = cursor.peek();
  const mark = at && nextMark(timeline.peek()?.marks ?? [], at.t, back);
  if (!mark) return false;
  if (mark.event) seekEvent(mark.event);
  else seek(mark.t);
  return true;
}

/** Returns the selected peer or, if there is none, the peers selected with the lasso. */
function selectedPeers(): number[] {
  const at = route.peek();
  if (at.at !== "run") return [];
  return at.peer !== null ? [at.peer] : lassoed.peek();
}

function crash(): boolean {
  const numbers = selectedPeers();
  if (numbers.length === 0) return false;
  void applyFaults({ crash: { peers: { numbers } } });
  return true;
}

function isolateSelection(): boolean {
  const [model, numbers] = [openModel.peek(), selectedPeers()];
  if (!model || numbers.length === 0) return false;
  void isolate(model, numbers);
  return true;
}

function pauseOrResume(): boolean {
  const numbers = selectedPeers();
  if (numbers.length === 0) return false;
  const paused = numbers.every((peer) => openModel.peek()?.statusOf(peer) === Status.Paused);
  const peers = { numbers };
  void applyFaults(paused ? { resume: { peers } } : { pause: { peers } });
  return true;
}

function cut(): boolean {
  const at = route.peek();
  if (at.at !== "run" || at.link === null) return false;
  const [from, to] = at.link;
  void applyFaults({ cut: { from: { numbers: [from] }, to: { numbers: [to] }, both: true } });
  return true;
}

function search(): boolean {
  const at = route.peek();
  if (at.at !== "run") return false;
  // The space-time diagram has its own search box.
  if (at.view === "spacetime") return false;
  if (at.view !== "hosts") updateRoute({ view: "log" });
  requestAnimationFrame(() => document.getElementById("log-filter")?.focus());
  return true;
}

const SHORTCUTS: Record<string, KeyHandler> = {
  "?": () => {
    helpOpen.value = true;
    return true;
  },
  " ": () => {
    if (!cursor.peek()) return false;
    togglePlay();
    return true;
  },
  ArrowLeft: () => steps(-1),
  ArrowRight: () => steps(1),
  "shift+ArrowLeft": () => seconds(-1),
  "shift+ArrowRight": () => seconds(1),
  Home: () => {
    if (!cursor.peek()) return false;
    seek(0);
    return true;
  },
  End: () => {
    if (!cursor.peek()) return false;
    goLive();
    return true;
  },
  "[": () => toMark(true),
  "]": () => toMark(false),
  "-": () => {
    shiftPlaySpeed(-1);
    return true;
  },
  "+": () => {
    shiftPlaySpeed(1);
    return true;
  },
  f: () => {
    fitRequests.value += 1;
    return true;
  },
  k: crash,
  i: isolateSelection,
  p: pauseOrResume,
  x: cut,
  "/": search,
  Escape: () => {
    if (helpOpen.peek()) return false;
    clearSelection();
    return true;
  },
};

function press(event: KeyboardEvent): boolean {
  if (event.ctrlKey || event.metaKey || event.altKey || belongsToControl(event)) return false;
  const view = VIEWS[Number(event.key) - 1];
  if (view && isOffered(view, openModel.peek())) {
    updateRoute({ view });
    return true;
  }
  const arrow = event.key.startsWith("Arrow");
  const of = SHORTCUTS[arrow && event.shiftKey ? `shift+${event.key}` : event.key];
  return of?.() ?? false;
}

/** Installs the shortcuts. The focused view gets to handle each key first. */
export function installShortcuts(): void {
  addEventListener("keydown", (event) => {
    if (!event.defaultPrevented && press(event)) event.preventDefault();
  });
}

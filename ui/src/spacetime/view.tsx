// The space-time view: peers are lines, messages are arrows, and time runs from left to right.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { RunModel } from "../model/run";
import { SEARCH_ID } from "../search/box";
import { SearchResultList } from "../search/results";
import { followSearch } from "../search/state";
import { cursor, playing } from "../state/cursor";
import { watchRun } from "../state/open-run";
import { route, updateRoute } from "../state/route";
import { CausalChain, ConeSummary } from "./causal-chain";
import { Diagram } from "./diagram";
import { Drawer, useDrawer } from "./drawer";
import { VisibleEvents } from "./events";
import { around, inside, SPAN_S_MIN } from "./geometry";
import { useCones, useFrontierTimes } from "./selection";
import { drawer } from "./settings";
import { StatusLine } from "./status-line";
import { Toolbar } from "./toolbar";
import type { Viewport } from "./viewport";
import { useLandmarks, useVisibleRange, type VisibleRange } from "./visible-range";

/** Margin around a causal chain, as a fraction of its duration. */
const PATH_MARGIN = 0.15;

/** Where the cursor is placed after playback scrolls the diagram, as a fraction of the width. */
const PLAYED_SHARE = 0.1;

const NOTHING = { rows: null, event: null };

export function SpacetimeView({ model }: { model: RunModel }) {
  watchRun();
  const at = route.value.at === "run" ? route.value : NOTHING;
  const viewport = useRef<Viewport | null>(null);
  const [hover, setHover] = useState<string | null>(null);
  const range = useVisibleRange(model);
  const landmarks = useLandmarks(model);
  const highlights = useCones(model.run, at.event, hover);
  const shown = highlights.selected ?? highlights.hovered;
  const cones = useFrontierTimes(model.run.id, shown?.cones ?? null, range.scene);
  useEffect(followSearch, []);
  useSearchKey();
  useDrawer(at.event);

  // Add a row for the selected event's peer if needed, and bring the event into view.
  useEffect(() => {
    const event = highlights.selected?.event;
    if (!event || !range.scene) return;
    if (event.peer > 0 && !range.scene.rowOf.has(event.peer)) range.addRows([event.peer]);
    const [from, to] = range.span;
    if (event.t < from || event.t > to) range.setRange(around(event.t, to - from, range.end));
    const row = range.scene.rowOf.get(event.peer);
    if (row !== undefined) viewport.current?.reveal(row);
  }, [highlights.selected?.event.id, range.scene === null]);
  useFollow(range);
  // Add rows for the selected link's peers if they have none.
  const link = route.value.at === "run" ? route.value.link : null;
  useEffect(() => {
    const missing = link?.filter((peer) => range.scene && !range.scene.rowOf.has(peer)) ?? [];
    if (missing.length > 0) range.addRows(missing);
  }, [link?.join(), range.scene === null]);

  const path = highlights.selected?.cones.path ?? [];
  const showPath = () => {
    const [first, last] = [path[0], path.at(-1)];
    if (!first || !last) return;
    range.addRows([...new Set(path.map((event) => event.peer))]);
    const margin = Math.max((last.t - first.t) * PATH_MARGIN, SPAN_S_MIN, 1e-4);
    range.setRange(inside([first.t - margin, last.t + margin], range.end));
  };
  const onlyPath = () => {
    const peers = [...new Set(path.map((event) => event.peer))].filter((peer) => peer > 0);
    updateRoute({ rows: peers });
  };
  const pinned = useMemo(() => new Set(at.rows ?? []), [at.rows]);
  return (
    <div class="spacetime">
      <Toolbar model={model} scene={range.scene} showAll={range.showAll} reorder={range.reorder} />
      {range.error && (
        <p class="notice" role="alert">
          {range.error}
        </p>
      )}
      <div class="spacetime-stage" aria-busy={range.busy} data-testid="spacetime-stage">
        <Diagram
          {...{ model, landmarks, cones, pinned, viewport }}
          {...{ scene: range.scene, span: range.span, end: range.end }}
          selected={highlights.selected}
          moved={range.moved}
          resized={range.resized}
          hovered={setHover}
          showAll={range.showAll}
        />
        {range.scene && range.scene.peers.length === 0 && (
          <p class="graph-empty">
            No events in this range. Press Fit to show the whole run. This view needs a recording.
          </p>
        )}
      </div>
      <StatusLine model={model} scene={range.scene} span={range.span} landmarks={landmarks} />
      <Drawer aside={shown && <ConeSummary cones={shown.cones} />}>
        {drawer.value === "why" && (
          <CausalChain
            {...{ model, showPath, onlyPath }}
            chosen={highlights.selected}
            error={at.event ? highlights.error : null}
          />
        )}
        {drawer.value === "found" && <SearchResultList model={model} />}
        {drawer.value === "events" && range.scene && (
          <VisibleEvents model={model} scene={range.scene} range={range.span} />
        )}
      </Drawer>
    </div>
  );
}

/** Keeps the cursor visible during playback. */
function useFollow({ span, end, setRange }: VisibleRange): void {
  const t = playing.value ? (cursor.value?.t ?? null) : null;
  useEffect(() => {
    if (t === null || (t >= span[0] && t <= span[1])) return;
    const wide = span[1] - span[0];
    setRange(inside([t - wide * PLAYED_SHARE, t + wide * (1 - PLAYED_SHARE)], end));
  }, [t]);
}

/** Makes "/" focus the search box, unless the user is typing. */
function useSearchKey(): void {
  useEffect(() => {
    const press = (event: KeyboardEvent) => {
      const at = event.target;
      const typing = at instanceof HTMLElement && at.closest("input, select, textarea, dialog");
      if (event.key !== "/" || event.ctrlKey || event.metaKey || event.altKey || typing) return;
      document.getElementById(SEARCH_ID)?.focus();
      event.preventDefault();
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  }, []);
}

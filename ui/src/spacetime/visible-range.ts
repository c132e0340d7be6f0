// The diagram's visible range and rows, and the data loaded for them.

import { useEffect, useRef, useState } from "preact/hooks";
import { fitRequests } from "../graph/settings";
import type { RunModel } from "../model/run";
import { route, updateRoute } from "../state/route";
import { runEnd } from "../state/timeline";
import { SPAN_S_MIN, type Span } from "./geometry";
import { type Landmarks, loadLandmarks, NO_LANDMARKS } from "./landmarks";
import { SceneLoader } from "./loader";
import { joined } from "./rows";
import type { Scene } from "./scene";
import { hideIdle, rowLimit } from "./settings";

const URL_DEBOUNCE_MS = 250;
/** Polling interval while the run is in progress. */
const POLL_INTERVAL_MS = 1000;

const NOTHING = { span: null, rows: null };

export interface VisibleRange {
  scene: Scene | null;
  span: Span;
  /** The end of the recording, in seconds. */
  end: number;
  busy: boolean;
  error: string | null;
  /** Called when the user pans or zooms. */
  moved: (span: Span) => void;
  /** Sets the range programmatically. */
  setRange: (span: Span) => void;
  resized: (width: number, height: number) => void;
  showAll: () => void;
  addRows: (peers: readonly number[]) => void;
  reorder: () => void;
}

/** Keeps the loaded data in sync with the URL and with user input. */
export function useVisibleRange(model: RunModel): VisibleRange {
  const at = route.value.at === "run" ? route.value : NOTHING;
  const [scene, setScene] = useState<Scene | null>(null);
  const [error, setError] = useState<string | null>(null);
  const [busy, setBusy] = useState(false);
  const [known, setEnd] = useState(0);
  /** The current row order, kept so that rows do not jump when the range changes. */
  const [order, setOrder] = useState<readonly number[] | null>(null);
  const [width, setWidth] = useState(0);
  const [span, setSpan] = useState<Span | null>(at.span);
  const source = useRef<SceneLoader | null>(null);
  const address = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);

  useEffect(() => {
    setScene(null);
    setOrder(null);
    source.current = new SceneLoader(model.run.id, () => model.kinds, {
      loaded: (fresh, of) => {
        setScene(fresh);
        setError(null);
        if (!of.span) setEnd(fresh.to);
        if (!of.fold && !of.peers) setOrder(fresh.peers);
      },
      failed: setError,
      busy: setBusy,
    });
    return () => source.current?.dispose();
  }, [model]);

  // Update the range when the URL changes, through browser navigation or a link.
  const [from, to] = at.span ?? [null, null];
  useEffect(() => setSpan(at.span), [from, to]);

  const peers = at.rows ?? (hideIdle.value ? null : order);
  const rows = Math.max(rowLimit.value, at.rows?.length ?? 0, order?.length ?? 0);
  const wanted = { span, peers, rows, fold: hideIdle.value, width };
  useEffect(() => {
    if (width > 0) source.current?.request(wanted);
  }, [model, span?.[0], span?.[1], String(peers), rows, hideIdle.value, width]);

  useRefresh(model, () => {
    // Let the lab select the rows again, because more peers may have started since it last did.
    const some = order !== null && order.length < Math.min(rows, model.run.peers);
    source.current?.request(some && !at.rows ? { ...wanted, peers: null } : wanted, true);
  });

  const end = Math.max(known, runEnd.value);
  const seen: Span = span ?? [0, Math.max(end, SPAN_S_MIN)];
  const moved = (next: Span) => {
    const whole = next[0] <= 0 && next[1] >= end;
    setSpan(whole ? null : next);
    clearTimeout(address.current);
    address.current = setTimeout(
      () => updateRoute({ span: whole ? null : [...next] }),
      URL_DEBOUNCE_MS,
    );
  };
  useEffect(() => () => clearTimeout(address.current), [model]);
  const showAll = () => moved([0, end]);
  const fitCount = fitRequests.value;
  const before = useRef(fitCount);
  useEffect(() => {
    if (fitCount !== before.current) showAll();
    before.current = fitCount;
  }, [fitCount]);
  return {
    ...{ scene, span: seen, end, busy, error, moved, setRange: moved, showAll },
    resized: setWidth,
    addRows: (more) => {
      if (at.rows) updateRoute({ rows: joined(at.rows, more) });
      else setOrder(joined(order ?? scene?.peers ?? [], more));
    },
    reorder: () => {
      setOrder(null);
      source.current?.request({ ...wanted, peers: null }, true);
    },
  };
}

/** Calls `refresh` periodically while the run is in progress, and once when it ends. */
function useRefresh(model: RunModel, refresh: () => void): void {
  const latest = useRef(refresh);
  latest.current = refresh;
  const ended = model.run.state === "ended";
  const first = useRef(true);
  useEffect(() => {
    if (ended) {
      if (!first.current) latest.current();
      return undefined;
    }
    first.current = false;
    const timer = setInterval(() => latest.current(), POLL_INTERVAL_MS);
    return () => clearInterval(timer);
  }, [model, ended]);
}

/** Loads the run's landmarks and refreshes them while it is in progress. */
export function useLandmarks(model: RunModel): Landmarks {
  const [landmarks, setLandmarks] = useState(NO_LANDMARKS);
  const stop = useRef<AbortController | undefined>(undefined);
  const load = () => {
    stop.current?.abort();
    const controller = new AbortController();
    stop.current = controller;
    // The diagram reports connection errors itself, and is still correct without landmarks.
    loadLandmarks(model.run.id, controller.signal)
      .then(setLandmarks)
      .catch(() => undefined);
  };
  useEffect(() => {
    setLandmarks(NO_LANDMARKS);
    load();
    return () => stop.current?.abort();
  }, [model]);
  useRefresh(model, load);
  return landmarks;
}

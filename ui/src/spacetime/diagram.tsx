// The diagram component: two canvases, pointer and keyboard input, and the tooltip.

import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { hiddenKinds } from "../graph/settings";
import { withHostNames } from "../model/hosts";
import type { RunModel } from "../model/run";
import { foundEvents, search } from "../search/state";
import { kindSlots } from "../state/colors";
import { cursor, seek, seekTarget } from "../state/cursor";
import { theme } from "../state/preferences";
import { route, selectedPeer, updateRoute } from "../state/route";
import { runEnd } from "../state/timeline";
import type { Cones } from "./cones";
import { readTheme } from "./draw/options";
import type { Span } from "./geometry";
import { eventOf, type Hit } from "./hit-test";
import { press } from "./keys";
import { flags, type Landmarks } from "./landmarks";
import { attachPointer } from "./pointer";
import type { Scene } from "./scene";
import type { EventCones } from "./selection";
import { type TooltipText, tooltipOf } from "./tooltip";
import { type DrawStats, Viewport } from "./viewport";

interface Props {
  model: RunModel;
  scene: Scene | null;
  span: Span;
  end: number;
  landmarks: Landmarks;
  selected: EventCones | null;
  cones: Cones | null;
  pinned: ReadonlySet<number>;
  /** Gives the parent access to the diagram's viewport. */
  viewport: RefObject<Viewport | null>;
  moved: (span: Span) => void;
  resized: (width: number, height: number) => void;
  hovered: (event: string | null) => void;
  showAll: () => void;
}

interface Tip extends TooltipText {
  at: [number, number];
}

export function Diagram(props: Props) {
  const { model, scene, viewport } = props;
  const host = useRef<HTMLDivElement>(null);
  const base = useRef<HTMLCanvasElement>(null);
  const over = useRef<HTMLCanvasElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const [tip, setTip] = useState<Tip | null>(null);
  const [report, setReport] = useState<DrawStats>({ seen: 0, drawn: 0, took: 0 });

  const point = (hit: Hit | null, at: [number, number] | null) => {
    const { scene: now, model: of, hovered } = latest.current;
    viewport.current?.setOverlay({ hover: hit });
    hovered(eventOf(hit));
    const tooltip = hit && now && at ? tooltipOf(of, now, hit) : null;
    setTip(tooltip && at ? { ...tooltip, at } : null);
  };

  useEffect(() => {
    if (!host.current || !base.current || !over.current) return;
    const created = new Viewport(
      base.current,
      over.current,
      {
        theme: readTheme(theme.peek() === "dark"),
        ...{ hidden: hiddenKinds.peek(), cones: null, landmarks: props.landmarks },
        label: (peer) => latest.current.model.peers.label(peer),
        withNames: (text) => withHostNames(latest.current.model, text),
        kindOf: (name) => kindOf(latest.current.model, name),
        slotOf: (kind) => kindSlots(latest.current.model)[kind],
        ...{ pinned: props.pinned, peer: selectedPeer.peek(), link: null },
      },
      (span) => latest.current.moved(span),
      setReport,
    );
    viewport.current = created;
    const watch = new ResizeObserver(([entry]) => {
      if (!entry) return;
      created.resize(entry.contentRect.width, entry.contentRect.height);
      latest.current.resized(created.width, entry.contentRect.height);
    });
    watch.observe(host.current);
    const release = attachPointer(host.current, created, {
      hovered: (hit, at) => point(hit, at),
      clicked: (hit) => click(hit),
      named: (peer) =>
        updateRoute({ peer: selectedPeer.peek() === peer ? null : peer, event: null }),
      scrubbed: seek,
    });
    return () => {
      watch.disconnect();
      release();
      created.close();
      viewport.current = null;
    };
  }, [model]);

  const click = (hit: Hit) => {
    host.current?.focus({ preventScroll: true });
    const event = eventOf(hit);
    if (event) updateRoute({ event, link: null });
    else if ("t" in hit) seek(Math.max(0, Math.min(latest.current.end, hit.t)));
  };

  useViewport(props);

  return (
    <div
      class="diagram"
      ref={host}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys move between events
      tabIndex={0}
      role="application"
      aria-label="Space-time diagram: arrow keys move between events, Enter selects"
      aria-describedby="spacetime-words"
      data-testid="spacetime"
      data-from={props.span[0]}
      data-to={props.span[1]}
      data-detail={scene ? scene.density === null : undefined}
      data-events={scene?.total}
      data-marks={scene?.marks.length}
      data-arrows={scene?.shown}
      data-arrows-of={scene?.of}
      data-seen={report.seen}
      data-drawn={report.drawn}
      data-took={report.took.toFixed(1)}
      data-flags={flags(props.landmarks).length}
      data-rows={scene?.peers.join(",")}
      onKeyDown={(event) => {
        if (!press(event, latest.current, viewport.current, point)) return;
        event.preventDefault();
        event.stopPropagation();
      }}
    >
      <canvas ref={base} />
      <canvas ref={over} />
      {tip && (
        <Tooltip
          {...tip}
          width={host.current?.clientWidth ?? 0}
          height={host.current?.clientHeight ?? 0}
        />
      )}
    </div>
  );
}

function kindOf(model: RunModel, name: string): number {
  const kind = model.kinds.indexOf(name);
  return kind < 0 ? model.kinds.length : kind;
}

function useViewport({
  scene,
  span,
  end,
  landmarks,
  selected,
  cones,
  pinned,
  viewport,
  model,
}: Props) {
  useEffect(() => {
    if (scene) viewport.current?.show(scene);
  }, [scene, model]);
  useEffect(() => {
    if (!viewport.current) return;
    viewport.current.end = end;
    viewport.current.setSpan(span);
  }, [span[0], span[1], end, model]);
  useEffect(
    () => viewport.current?.setOptions({ theme: readTheme(theme.value === "dark") }),
    [theme.value, model],
  );
  useEffect(
    () => viewport.current?.setOptions({ hidden: hiddenKinds.value }),
    [hiddenKinds.value, model],
  );
  useEffect(
    () => viewport.current?.setOptions({ cones, landmarks, pinned }),
    [cones, landmarks, pinned],
  );
  useEffect(() => viewport.current?.setOptions({ peer: selectedPeer.value }), [selectedPeer.value]);
  const link = route.value.at === "run" ? route.value.link : null;
  useEffect(() => viewport.current?.setOptions({ link }), [link?.join(), model]);
  useEffect(
    () =>
      viewport.current?.setOverlay({
        selected: selected?.event ?? null,
        path: selected?.cones.path ?? [],
      }),
    [selected],
  );
  // While following a live run, draw the cursor at the end.
  const now = cursor.value?.live ? runEnd.value : (cursor.value?.t ?? null);
  const at = seekTarget.value ?? now;
  useEffect(() => viewport.current?.setOverlay({ cursor: at }), [at, model]);
  const found = foundEvents.value;
  const currentResult = search.value?.results[search.value.at]?.[0].id ?? null;
  useEffect(
    () => viewport.current?.setOverlay({ found, foundAt: currentResult }),
    [found, currentResult, model],
  );
}

/** Space that a tooltip needs to the right of and below the pointer. With less, it flips to the opposite side. */
const TIP_PX = { width: 240, height: 96 };

function Tooltip({ title, lines, at, width, height }: Tip & { width: number; height: number }) {
  const [x, y] = at;
  const across = x > width - TIP_PX.width ? `${x - 14}px) translateX(-100%` : `${x + 14}px`;
  const down = y > height - TIP_PX.height ? `${y - 12}px) translateY(-100%` : `${y + 14}px`;
  return (
    <div
      class="tip"
      data-testid="spacetime-tip"
      style={{ transform: `translateX(${across}) translateY(${down})` }}
    >
      <strong>{title}</strong>
      {lines.map((line) => (
        <div key={line}>{line}</div>
      ))}
    </div>
  );
}

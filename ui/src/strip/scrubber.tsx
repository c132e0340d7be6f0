// The scrubber over the whole run: drag to move the cursor, or click a marker to seek to it.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Timeline } from "../api/recording";
import type { RunModel } from "../model/run";
import { cursor, inPast, seek, seekEvent, seekTarget } from "../state/cursor";
import { openModel, watchRun } from "../state/open-run";
import { runEnd, timeline } from "../state/timeline";
import { exact, span } from "../text/format";
import { Glyph } from "./glyph";
import { area, columns, ticks, WIDE } from "./lanes";
import { groupMarks, type MarkGroup, markSentence, moreMarks } from "./marks";

const DONE_HEIGHT = 16;
const SENT_HEIGHT = 20;
/** The width that the label of a tick needs. */
const TICK_LABEL_PX = 48;

export function Scrubber({ of }: { of: RunModel }) {
  watchRun();
  const host = useRef<HTMLDivElement>(null);
  const wide = useWidth(host);
  const [hover, setHover] = useState<number | null>(null);
  const end = runEnd.value;
  const data = timeline.value;
  const at = cursor.value;
  const groups = useMemo(() => groupMarks(data?.marks ?? [], end, wide), [data, end, wide]);
  const t = seekTarget.value ?? (at && !at.live ? at.t : end);
  const share = end > 0 ? Math.min(1, t / end) : 1;
  const enabled = at !== null && data?.recorded !== false;

  const placeOf = (event: PointerEvent): number => {
    const box = host.current?.getBoundingClientRect();
    if (!box || box.width === 0) return 0;
    return Math.min(1, Math.max(0, (event.clientX - box.left) / box.width)) * end;
  };
  const down = (event: PointerEvent) => {
    if (!enabled || event.button !== 0) return;
    (event.currentTarget as HTMLElement).setPointerCapture(event.pointerId);
    seek(placeOf(event));
  };
  const move = (event: PointerEvent) => {
    setHover(placeOf(event));
    const held = (event.currentTarget as HTMLElement).hasPointerCapture(event.pointerId);
    if (enabled && held) seek(placeOf(event));
  };

  return (
    <div
      class="scrubber"
      data-testid="timeline"
      data-end={end}
      data-marks={data?.marks.length ?? 0}
    >
      <Marks groups={groups} />
      <div
        class="course"
        ref={host}
        role="slider"
        tabIndex={0}
        aria-label="Run time"
        aria-valuemin={0}
        aria-valuemax={end}
        aria-valuenow={t}
        aria-valuetext={`${span(t)} of ${span(end)}`}
        aria-disabled={!enabled}
        onPointerDown={down}
        onPointerMove={move}
        onPointerLeave={() => setHover(null)}
      >
        {data && <Lanes data={data} of={of} end={end} />}
        {inPast.value && <i class="ahead" style={{ left: `${share * 100}%` }} />}
        {hover !== null && end > 0 && (
          <i class="hover-line" style={{ left: `${(hover / end) * 100}%` }} />
        )}
        <i
          class={`cursor ${inPast.value ? "past" : ""}`}
          style={{ left: `${share * 100}%` }}
          data-testid="cursor"
          data-t={at?.t ?? ""}
          data-n={at?.n ?? ""}
          data-of={at?.of ?? ""}
          data-live={at?.live ?? ""}
          data-speed={at?.speed ?? ""}
        />
        {hover !== null && data && end > 0 && <HoverTip data={data} t={hover} end={end} />}
      </div>
      <Axis end={end} wide={wide} />
    </div>
  );
}

function Lanes({ data, of, end }: { data: Timeline; of: RunModel; end: number }) {
  watchRun();
  // Scale the chart to the run's current duration, which the loaded timeline may not match.
  const reach = end > 0 ? ((data.dt * data.sent.length) / end) * 100 : 100;
  const targets = Object.values(of.run.targets);
  const goals = targets.reduce((sum, target) => sum + target.peers, 0);
  const [progress, whole] = goals > 0 ? [data.met, goals] : [data.done, of.run.peers];
  // The strip re-renders on every frame, but its columns change only once per second.
  const [done, sent, dropped] = useMemo(() => {
    const most = Math.max(1, ...data.sent, ...data.dropped);
    return [
      area(progress, Math.max(whole, ...progress), DONE_HEIGHT),
      columns(data.sent, most, SENT_HEIGHT),
      columns(data.dropped, most, SENT_HEIGHT),
    ] as const;
  }, [data, whole]);
  return (
    <div class="lanes">
      <svg
        class="lane-done"
        aria-hidden="true"
        viewBox={`0 0 ${WIDE} ${DONE_HEIGHT}`}
        preserveAspectRatio="none"
        style={{ width: `${reach}%`, height: `${DONE_HEIGHT}px` }}
      >
        <path d={done} />
      </svg>
      <svg
        class="lane-sent"
        aria-hidden="true"
        viewBox={`0 0 ${WIDE} ${SENT_HEIGHT}`}
        preserveAspectRatio="none"
        style={{ width: `${reach}%`, height: `${SENT_HEIGHT}px` }}
      >
        <path class="sent" d={sent} />
        <path class="dropped" d={dropped} />
      </svg>
    </div>
  );
}

function Marks({ groups }: { groups: MarkGroup[] }) {
  // The names of hosts can arrive after the timeline.
  watchRun();
  return (
    <div class="marks">
      {groups.map((group) => {
        const first = group.marks[0];
        if (!first) return null;
        const more = group.marks.length - 1;
        const name = `${span(first.t)}: ${markSentence(first, openModel.value)}${
          more > 0 ? `, and ${moreMarks(more, group.kind)}` : ""
        }`;
        return (
          <button
            type="button"
            key={`${group.kind} ${first.t} ${first.event ?? ""}`}
            class={`mark ${group.kind}`}
            style={{ left: `calc(${group.position * 100}% + ${group.aside}px)` }}
            data-testid={`mark-${group.kind}`}
            data-t={first.t}
            data-count={group.marks.length}
            // The [ and ] keys move between markers, which avoids hundreds of tab stops.
            tabIndex={-1}
            aria-label={name}
            title={name}
            onClick={() => (first.event ? seekEvent(first.event) : seek(first.t))}
          >
            <Glyph kind={group.kind} />
          </button>
        );
      })}
    </div>
  );
}

function HoverTip({ data, t, end }: { data: Timeline; t: number; end: number }) {
  const column = data.dt > 0 ? Math.floor((t - data.from) / data.dt) : -1;
  const sent = data.sent[column];
  const lost = data.dropped[column] ?? 0;
  const side =
    t / end > 0.5 ? { right: `${(1 - t / end) * 100}%` } : { left: `${(t / end) * 100}%` };
  return (
    <div class="scrub-tip number" style={side}>
      <strong>{span(t)}</strong>
      {sent !== undefined && (
        <>
          {" "}
          · {exact(sent)} sent{lost > 0 ? `, ${exact(lost)} lost` : ""} in {span(data.dt)}
        </>
      )}
    </div>
  );
}

function Axis({ end, wide }: { end: number; wide: number }) {
  const fits = (t: number) => (1 - t / end) * wide >= TICK_LABEL_PX;
  return (
    <div class="axis number" aria-hidden="true">
      {ticks(end, wide)
        .filter(fits)
        .map((t) => (
          <span key={t} style={{ left: `${(t / end) * 100}%` }}>
            {span(t)}
          </span>
        ))}
    </div>
  );
}

function useWidth(host: { current: HTMLElement | null }): number {
  const [wide, setWide] = useState(800);
  useEffect(() => {
    if (!host.current) return;
    const watch = new ResizeObserver(([entry]) => {
      if (entry) setWide(entry.contentRect.width);
    });
    watch.observe(host.current);
    return () => watch.disconnect();
  }, []);
  return wide;
}

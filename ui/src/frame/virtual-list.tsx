// A virtualized list that renders only the visible rows.

import type { ComponentChildren, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

/** Extra rows rendered beyond each edge, for smooth scrolling. */
const OVERSCAN = 8;

interface Props {
  count: number;
  /** Row height in pixels. */
  height: number;
  row: (index: number) => ComponentChildren;
  label: string;
  testid?: string;
  /** Scrolls to the end as rows are added, until the user scrolls up. */
  follow?: boolean;
  /** Called when the first row becomes visible. */
  atTop?: (() => void) | undefined;
  /** Running count of rows inserted at the top, used to preserve the scroll position. */
  prepended?: number;
  /** A row that is scrolled into view whenever this changes. */
  revealed?: number;
}

export function VirtualList({
  count,
  height,
  row,
  label,
  testid,
  follow,
  atTop,
  prepended = 0,
  revealed,
}: Props) {
  const host = useRef<HTMLElement>(null);
  const [view, setView] = useState({ top: 0, height: 600 });
  const pinned = useRef(true);
  const before = useRef(prepended);
  useSize(host, (high) => setView((v) => ({ ...v, height: high })));
  useEffect(() => {
    const at = host.current;
    if (!at) return;
    if (prepended !== before.current) {
      at.scrollTop += (prepended - before.current) * height;
      before.current = prepended;
    } else if (follow && pinned.current) at.scrollTop = at.scrollHeight;
  }, [count, prepended, follow, height]);
  useEffect(() => {
    const at = host.current;
    if (!at || revealed === undefined) return;
    const top = revealed * height;
    const isVisible = top >= at.scrollTop && top + height <= at.scrollTop + at.clientHeight;
    if (!isVisible) at.scrollTop = top - at.clientHeight / 2;
  }, [revealed, height]);
  const first = Math.max(0, Math.floor(view.top / height) - OVERSCAN);
  const last = Math.min(count, Math.ceil((view.top + view.height) / height) + OVERSCAN);
  const scrolled = () => {
    const at = host.current;
    if (!at) return;
    pinned.current = at.scrollTop + at.clientHeight >= at.scrollHeight - height;
    setView({ top: at.scrollTop, height: at.clientHeight });
    if (at.scrollTop < height) atTop?.();
  };
  return (
    <section
      class="rows"
      ref={host}
      onScroll={scrolled}
      aria-label={label}
      data-testid={testid}
      data-count={count}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard
      tabIndex={0}
    >
      <div class="rows-all" style={{ height: `${count * height}px` }}>
        <ul class="rows-seen" style={{ transform: `translateY(${first * height}px)` }}>
          {Array.from({ length: Math.max(0, last - first) }, (_, i) => row(first + i))}
        </ul>
      </div>
    </section>
  );
}

function useSize(of: RefObject<HTMLElement | null>, onResize: (height: number) => void) {
  useEffect(() => {
    if (!of.current) return;
    const watch = new ResizeObserver(([entry]) => {
      if (entry) onResize(entry.contentRect.height);
    });
    watch.observe(of.current);
    return () => watch.disconnect();
  }, []);
}

// Grid of outcomes with one marker per seed. Outcomes differ in shape as well as colour.

import { useEffect, useRef, useState } from "preact/hooks";
import { outcomeOf } from "../api/analysis";
import { plural } from "../text/format";

const SIZE = 12;

/** The marker for each outcome, in a 12 by 12 box. */
const SHAPES: Record<string, { path: string; color: string; hollow?: boolean }> = {
  c: { path: "M2 2h8v8H2Z", color: "var(--high)" },
  t: { path: "M6 1.5L11 10.5H1Z", color: "var(--middle)" },
  v: { path: "M6 0.5L11.5 6L6 11.5L0.5 6Z", color: "var(--violation)" },
  f: { path: "M2 2L10 10M10 2L2 10", color: "var(--low)", hollow: true },
  s: { path: "M3 3h6v6H3Z", color: "var(--quiet)", hollow: true },
};

const LABELS: Record<string, string> = {
  ".": "not yet run",
  c: "completed",
  t: "reached the time limit",
  v: "violated a property",
  f: "failed",
  s: "stopped",
};

export function outcomeLabel(letter: string): string {
  return LABELS[letter] ?? "unknown";
}

/** Counts the seeds per outcome, most frequent first and pending seeds last. */
export function tally(outcomes: string): [string, number][] {
  const counts = new Map<string, number>();
  for (const letter of outcomes) counts.set(letter, (counts.get(letter) ?? 0) + 1);
  return [...counts].sort(([a, m], [b, n]) => Number(a === ".") - Number(b === ".") || n - m);
}

export function Mark({ letter }: { letter: string }) {
  const shape = SHAPES[letter];
  if (!shape) return <circle cx="6" cy="6" r="1.2" fill="var(--line)" />;
  return (
    <path
      d={shape.path}
      fill={shape.hollow ? "none" : shape.color}
      stroke={shape.hollow ? shape.color : "none"}
      stroke-width="2"
    />
  );
}

interface Props {
  outcomes: string;
  first: number;
  /** The seed to highlight. */
  found: number | null;
  pick: (seed: number) => void;
}

export function OutcomeGrid({ outcomes, first, found, pick }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const [columns, setColumns] = useState(40);
  const [at, setAt] = useState(0);
  useEffect(() => {
    const of = host.current;
    if (!of) return;
    const observer = new ResizeObserver(() =>
      setColumns(Math.max(10, Math.floor(of.clientWidth / SIZE))),
    );
    observer.observe(of);
    return () => observer.disconnect();
  }, []);
  const rows = Math.ceil(outcomes.length / columns);
  const under = (event: MouseEvent): number | null => {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    const scale = (columns * SIZE) / box.width;
    const column = Math.floor(((event.clientX - box.left) * scale) / SIZE);
    const index = Math.floor(((event.clientY - box.top) * scale) / SIZE) * columns + column;
    return index >= 0 && index < outcomes.length ? index : null;
  };
  const letter = outcomes[at] ?? ".";
  return (
    <div ref={host}>
      <svg
        class="wall"
        data-testid="wall"
        data-outcomes={outcomes}
        viewBox={`0 0 ${columns * SIZE} ${rows * SIZE}`}
        width={columns * SIZE}
        height={rows * SIZE}
        role="img"
        aria-label={`Outcomes of ${plural(outcomes.length, "seed")}: ${tally(outcomes)
          .map(([one, n]) => `${n} ${outcomeLabel(one)}`)
          .join(", ")}. Arrow keys select a seed; Enter runs it.`}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys move between seeds
        tabIndex={0}
        onMouseMove={(event) => setAt(under(event) ?? at)}
        onClick={(event) => {
          const index = under(event);
          if (index !== null) pick(first + index);
        }}
        onKeyDown={(event) => {
          const steps: Record<string, number> = {
            ArrowLeft: -1,
            ArrowRight: 1,
            ArrowUp: -columns,
            ArrowDown: columns,
          };
          const by = steps[event.key];
          if (by !== undefined) setAt(Math.max(0, Math.min(outcomes.length - 1, at + by)));
          else if (event.key === "Enter") pick(first + at);
          else return;
          event.preventDefault();
          event.stopPropagation();
        }}
      >
        {[...outcomes].map((one, index) => (
          <g
            key={first + index}
            transform={`translate(${(index % columns) * SIZE} ${Math.floor(index / columns) * SIZE})`}
          >
            <Mark letter={one} />
            {(index === at || first + index === found) && (
              <rect
                width={SIZE}
                height={SIZE}
                fill="none"
                stroke={index === at ? "var(--accent)" : "var(--violation)"}
              />
            )}
          </g>
        ))}
      </svg>
      <p class="quiet" role="status" data-testid="wall-under">
        Seed {first + at}: {outcomeLabel(letter)}
        {outcomeOf(letter) ? ". Click to run and open it." : ""}
      </p>
    </div>
  );
}

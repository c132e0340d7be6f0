// What the gallery shows first: Raft, and the counterpart of each system that Rumormill replaces.

export interface Featured {
  /** The experiment's name, or null for statecharts, which run elsewhere and are only watched. */
  experiment: string | null;
  /** The system whose users look for this card. */
  original?: string;
  /** The picture, as SVG paths in a box of 52 by 40: its lines, and its solid shapes. */
  lines: string;
  shapes: string;
}

const dots = (...centres: [x: number, y: number][]) =>
  centres.map(([x, y]) => `M${x - 2.5} ${y}a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0`).join("");

/** A row of log entries at height `y`. */
const entries = (y: number, columns: number[]) =>
  columns.map((column) => `M${3 + 10 * column} ${y}h7v7h-7z`).join("");

export const FEATURED: readonly Featured[] = [
  {
    experiment: "raft",
    // Three logs.
    lines: entries(5, [3, 4]) + entries(16, [3]) + entries(27, [2]),
    shapes: entries(5, [0, 1, 2]) + entries(16, [0, 1, 2]) + entries(27, [0, 1]),
  },
  {
    experiment: "flood",
    original: "VisualDispersy",
    // A message that fans out.
    lines: "M46 4L25 10L46 15M46 25L25 30L46 36M25 10L5 20L25 30",
    shapes: dots([5, 20], [25, 10], [25, 30], [46, 4], [46, 15], [46, 25], [46, 36]),
  },
  {
    experiment: "store-ratings",
    original: "the gossip movie ratings",
    // A star above three replicas.
    lines: "M3 27h12v10H3zM20 27h12v10H20zM37 27h12v10H37zM15 32h5M32 32h5",
    shapes: "M26 2l2.6 7h7.4l-6 4.6l2.2 7.4l-6.2-4.4l-6.2 4.4l2.2-7.4l-6-4.6h7.4z",
  },
  {
    experiment: null,
    original: "miros-rabbitmq",
    // Two states within a third.
    lines: "M2 4h48v32H2zM7 13h12v14H7zM19 17h13l-4-3M33 23H20l4 3",
    shapes: "M33 13h12v14H33z",
  },
  {
    experiment: "dht",
    original: "BitDrizzle",
    // A lookup on a ring.
    lines: "M9 20a17 17 0 1 0 34 0a17 17 0 1 0-34 0M14 8Q28 18 38 32Q27 25 18 35",
    shapes: dots([14, 8], [33, 4.5], [43, 18], [38, 32], [18, 35], [9, 22]),
  },
  {
    experiment: "overlay",
    original: "egoTracker",
    // A sparse mesh.
    lines: "M4 28L13 8L24 22L4 28L33 35L24 22L39 5L48 24L33 35",
    shapes: dots([4, 28], [13, 8], [24, 22], [33, 35], [39, 5], [48, 24]),
  },
];

export function FeaturedPicture({ of }: { of: Featured }) {
  return (
    <svg class="sketch" viewBox="0 0 52 40" aria-hidden="true">
      <path class="outline" d={of.lines} />
      <path class="peer" d={of.shapes} />
    </svg>
  );
}

// Graph colours: the Okabe-Ito palette for message kinds, and red through amber to green for progress.

/** The Okabe-Ito palette, then five of Paul Tol's colours. Further message kinds are grey. */
const OKABE_ITO = [
  "#0072b2",
  "#e69f00",
  "#009e73",
  "#cc79a7",
  "#56b4e9",
  "#d55e00",
  "#b8a500",
  ...["#332288", "#882255", "#44aa99", "#aa4499", "#117733"],
] as const;
const OKABE_ITO_DARK = [
  "#4a9fd8",
  "#e69f00",
  "#1fb890",
  "#d99abf",
  "#8accf2",
  "#f07f3c",
  "#f0e442",
  ...["#9a8cf0", "#d9679d", "#7fd6c8", "#d080e0", "#6fbf5a"],
] as const;

/** Returns the colour at a palette index. state/colors.ts assigns the indices. */
export function kindColor(kind: number, dark: boolean): string {
  const colors = dark ? OKABE_ITO_DARK : OKABE_ITO;
  return colors[kind] ?? (dark ? "#8a9099" : "#8a857c");
}

/** Muted colours for neighbor relations, distinct from those of message kinds. */
const RELATIONS = ["#47535f", "#a08a5c", "#8466b0", "#4f8f83", "#5f7fb8"] as const;
const RELATIONS_DARK = ["#c3ced8", "#c2ab7a", "#b296e0", "#79b8ab", "#87a5dc"] as const;

export function relationColor(name: number, dark: boolean): string {
  const colors = dark ? RELATIONS_DARK : RELATIONS;
  return colors[name % colors.length] ?? colors[0];
}

/** The style sheet's colours, for drawing on a canvas. */
export interface Palette {
  dark: boolean;
  paper: string;
  surface: string;
  line: string;
  ink: string;
  quiet: string;
  accent: string;
  low: string;
  middle: string;
  high: string;
}

export function readPalette(dark: boolean): Palette {
  const style = getComputedStyle(document.documentElement);
  const of = (name: string) => style.getPropertyValue(`--${name}`).trim();
  return {
    dark,
    paper: of("paper"),
    surface: of("surface"),
    line: of("line"),
    ink: of("ink"),
    quiet: of("quiet"),
    accent: of("accent"),
    low: of("low"),
    middle: of("middle"),
    high: of("high"),
  };
}

function channels(hex: string): [number, number, number] {
  // The style sheet's minifier shortens #ffffff to #fff.
  const n = Number.parseInt(
    hex.length === 4 ? hex.slice(1).replace(/./g, "$&$&") : hex.slice(1),
    16,
  );
  return [(n >> 16) & 255, (n >> 8) & 255, n & 255];
}

/** Interpolates between two hex colours. */
export function mix(from: string, to: string, share: number): string {
  const a = channels(from);
  const b = channels(to);
  const part = (i: 0 | 1 | 2) => Math.round(a[i] + (b[i] - a[i]) * share);
  return `rgb(${part(0)}, ${part(1)}, ${part(2)})`;
}

/** Maps a fraction to a colour: red at 0, amber at 0.5 and green at 1. */
export function progressColor(share: number, of: Pick<Palette, "low" | "middle" | "high">): string {
  return share < 0.5 ? mix(of.low, of.middle, share * 2) : mix(of.middle, of.high, share * 2 - 1);
}

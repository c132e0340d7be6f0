// The graph of an overlay, with the same rendering and pointer input as the graph of a run.

import { useEffect, useRef, useState } from "preact/hooks";
import { readPalette } from "../graph/colors";
import { attachHands } from "../graph/hands";
import { hang } from "../graph/hang";
import { Overlay } from "../graph/overlay";
import type { Stage } from "../graph/stage";
import { enter, leave } from "../graph/studio";
import type { Report, Style } from "../graph/talk";
import { type Tip, Tooltip } from "../graph/tip";
import { still, theme } from "../state/preferences";
import { plural } from "../words/format";
import { Drawing } from "./drawing";
import type { OverlayNow } from "./model";
import { costWords, linksWords } from "./words";

interface Props {
  now: OverlayNow;
  /** The selected node. */
  chosen: string | null;
  choose(node: string | null): void;
}

interface Shown {
  drawing: Drawing;
  stage: Stage;
  rings: Overlay;
  end(): void;
}

export function Picture({ now, chosen, choose }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const svg = useRef<SVGSVGElement>(null);
  const latest = useRef({ now, choose });
  latest.current = { now, choose };
  const [shown, setShown] = useState<Shown | null>(null);
  const [report, setReport] = useState<Report | null>(null);
  const [tip, setTip] = useState<Tip | null>(null);

  useEffect(() => {
    if (!host.current || !canvas.current || !svg.current) return;
    const places = { host: host.current, canvas: canvas.current, svg: svg.current };
    const made = show(places, () => latest.current, setReport, setTip);
    setShown(made);
    return made.end;
  }, []);
  useEffect(() => shown?.drawing.take(now), [shown, now]);
  const at = now.nodes.findIndex(({ node }) => node === chosen);
  useEffect(() => {
    if (!shown) return;
    const selected = at < 0 ? null : at + 1;
    shown.rings.selected = selected;
    shown.rings.follow();
    shown.stage.style({ selected });
  }, [shown, at]);
  useEffect(
    () => shown?.stage.style({ palette: readPalette(theme.value === "dark"), still: still.value }),
    [shown, theme.value, still.value],
  );

  return (
    <div class="picture" ref={host}>
      <canvas
        ref={canvas}
        data-testid="tracker-canvas"
        data-nodes={report?.units ?? 0}
        data-links={report?.edges ?? 0}
        role="img"
        aria-label={`${plural(report?.units ?? 0, "node")} and ${plural(report?.edges ?? 0, "link")}; the node list is the text alternative`}
      />
      <svg class="overlay" ref={svg} aria-hidden="true" />
      {tip && <Tooltip {...tip} size={shown?.stage.size ?? { width: 0, height: 0 }} />}
    </div>
  );
}

const style = (): Style => ({
  ...{ palette: readPalette(theme.peek() === "dark"), still: still.peek(), layout: "own" },
  ...{ collapse: "none", opened: [], hiddenKinds: [], hiddenRelations: [], by: "count", bar: null },
  ...{ hover: null, selected: null, goal: null, link: null, lassoed: [], plain: true },
});

interface Places {
  host: HTMLElement;
  canvas: HTMLCanvasElement;
  svg: SVGSVGElement;
}

function show(
  { host, canvas, svg }: Places,
  latest: () => Pick<Props, "now" | "choose">,
  tell: (report: Report) => void,
  say: (tip: Tip | null) => void,
): Shown {
  const drawing = new Drawing();
  drawing.take(latest().now);
  const studio = enter(drawing.bench);
  const stage = studio.stage(null, style());
  stage.style(style());
  const rings = new Overlay(stage, svg);
  const down = hang(stage, host, canvas, { moved: () => rings.follow(), report: tell });
  const release = attachHands(host, stage, handsOf(stage, rings, latest, say));
  const end = () => {
    release();
    rings.end();
    down();
    leave(studio);
  };
  return { drawing, stage, rings, end };
}

function handsOf(
  stage: Stage,
  rings: Overlay,
  latest: () => Pick<Props, "now" | "choose">,
  say: (tip: Tip | null) => void,
) {
  let asked = 0;
  const node = (unit: number | null) => latest().now.nodes[(unit ?? 0) - 1];
  const hover = (unit: number | null) => {
    if (rings.hover === unit) return;
    rings.hover = unit;
    rings.follow();
    stage.style({ hover: unit });
  };
  return {
    hovered: (index: number, at: [number, number]) => {
      asked += 1;
      const mine = asked;
      const unit = index < 0 ? null : (stage.placed.units[index] ?? null);
      hover(unit);
      const on = node(unit);
      if (on) return say({ title: on.node, lines: [linksWords(on)], at });
      void stage.probe(at).then((link) => {
        if (mine === asked) say(link && linkTip(latest().now, link.from, link.to, at));
      });
    },
    left: () => {
      asked += 1;
      hover(null);
      say(null);
    },
    clicked: (index: number) =>
      latest().choose(node(stage.placed.units[index] ?? null)?.node ?? null),
    drawing: () => undefined,
    lassoed: () => undefined,
  };
}

/** Builds a link's tooltip with the cost of each direction that exists. */
function linkTip({ nodes, links }: OverlayNow, a: number, b: number, at: [number, number]): Tip {
  const name = (unit: number) => nodes[unit - 1]?.node ?? "";
  const lines = [
    [a, b],
    [b, a],
  ].flatMap(([from = 0, to = 0]) => {
    const link = links.find(([x, y]) => x === from - 1 && y === to - 1);
    return link
      ? [`${nodes[from - 1]?.short} → ${nodes[to - 1]?.short}: ${costWords(link[2])}`]
      : [];
  });
  return { title: `${name(a)} → ${name(b)}`, lines, at };
}

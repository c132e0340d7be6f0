// The graph of an overlay, with the same rendering and pointer input as the graph of a run.

import { useEffect, useRef, useState } from "preact/hooks";
import { readPalette } from "../../graph/colors";
import { mount } from "../../graph/mount";
import { Overlay } from "../../graph/overlay";
import { attachPointer } from "../../graph/pointer";
import { acquireRenderClient, releaseRenderClient } from "../../graph/render-client";
import { type Tip, Tooltip } from "../../graph/tooltip";
import type { Viewport } from "../../graph/viewport";
import type { Report, Style } from "../../graph/worker-messages";
import { reducedMotion, theme } from "../../state/preferences";
import { plural } from "../../text/format";
import { OverlayGraphModel } from "./graph-model";
import type { OverlayState } from "./model";
import { describeLinks, formatCost } from "./text";

interface Props {
  now: OverlayState;
  /** The selected node. */
  chosen: string | null;
  choose(node: string | null): void;
}

interface MountedGraph {
  drawing: OverlayGraphModel;
  viewport: Viewport;
  rings: Overlay;
  end(): void;
}

export function OverlayGraph({ now, chosen, choose }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const svg = useRef<SVGSVGElement>(null);
  const latest = useRef({ now, choose });
  latest.current = { now, choose };
  const [shown, setShown] = useState<MountedGraph | null>(null);
  const [report, setReport] = useState<Report | null>(null);
  const [tip, setTip] = useState<Tip | null>(null);

  useEffect(() => {
    if (!host.current || !canvas.current || !svg.current) return;
    const elements = { host: host.current, canvas: canvas.current, svg: svg.current };
    const created = show(elements, () => latest.current, setReport, setTip);
    setShown(created);
    return created.end;
  }, []);
  useEffect(() => shown?.drawing.update(now), [shown, now]);
  const at = now.nodes.findIndex(({ node }) => node === chosen);
  useEffect(() => {
    if (!shown) return;
    const selected = at < 0 ? null : at + 1;
    shown.rings.selected = selected;
    shown.rings.update();
    shown.viewport.style({ selected });
  }, [shown, at]);
  useEffect(
    () =>
      shown?.viewport.style({
        palette: readPalette(theme.value === "dark"),
        still: reducedMotion.value,
      }),
    [shown, theme.value, reducedMotion.value],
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
      {tip && <Tooltip {...tip} size={shown?.viewport.size ?? { width: 0, height: 0 }} />}
    </div>
  );
}

const style = (): Style => ({
  ...{ palette: readPalette(theme.peek() === "dark"), still: reducedMotion.peek(), layout: "own" },
  ...{ collapse: "none", opened: [], hiddenKinds: [], hiddenRelations: [], by: "count", bar: null },
  ...{ hover: null, selected: null, goal: null, link: null, lassoed: [], plain: true },
});

interface Elements {
  host: HTMLElement;
  canvas: HTMLCanvasElement;
  svg: SVGSVGElement;
}

function show(
  { host, canvas, svg }: Elements,
  latest: () => Pick<Props, "now" | "choose">,
  onReport: (report: Report) => void,
  onTooltip: (tip: Tip | null) => void,
): MountedGraph {
  const drawing = new OverlayGraphModel();
  drawing.update(latest().now);
  const client = acquireRenderClient(drawing.model);
  const viewport = client.viewport(null, style());
  viewport.style(style());
  const rings = new Overlay(viewport, svg);
  const unmount = mount(viewport, host, canvas, { moved: () => rings.update(), report: onReport });
  const release = attachPointer(
    host,
    viewport,
    pointerListener(viewport, rings, latest, onTooltip),
  );
  const end = () => {
    release();
    rings.dispose();
    unmount();
    releaseRenderClient(client);
  };
  return { drawing, viewport, rings, end };
}

function pointerListener(
  viewport: Viewport,
  rings: Overlay,
  latest: () => Pick<Props, "now" | "choose">,
  onTooltip: (tip: Tip | null) => void,
) {
  let lastProbe = 0;
  const node = (unit: number | null) => latest().now.nodes[(unit ?? 0) - 1];
  const hover = (unit: number | null) => {
    if (rings.hover === unit) return;
    rings.hover = unit;
    rings.update();
    viewport.style({ hover: unit });
  };
  return {
    hovered: (index: number, at: [number, number]) => {
      lastProbe += 1;
      const probeId = lastProbe;
      const unit = index < 0 ? null : (viewport.placed.units[index] ?? null);
      hover(unit);
      const on = node(unit);
      if (on) return onTooltip({ title: on.node, lines: [describeLinks(on)], at });
      void viewport.probe(at).then((link) => {
        if (probeId === lastProbe) onTooltip(link && linkTip(latest().now, link.from, link.to, at));
      });
    },
    left: () => {
      lastProbe += 1;
      hover(null);
      onTooltip(null);
    },
    clicked: (index: number) =>
      latest().choose(node(viewport.placed.units[index] ?? null)?.node ?? null),
    drawing: () => undefined,
    lassoed: () => undefined,
  };
}

/** Builds a link's tooltip with the cost of each direction that exists. */
function linkTip({ nodes, links }: OverlayState, a: number, b: number, at: [number, number]): Tip {
  const name = (unit: number) => nodes[unit - 1]?.node ?? "";
  const lines = [
    [a, b],
    [b, a],
  ].flatMap(([from = 0, to = 0]) => {
    const link = links.find(([x, y]) => x === from - 1 && y === to - 1);
    return link
      ? [`${nodes[from - 1]?.short} → ${nodes[to - 1]?.short}: ${formatCost(link[2])}`]
      : [];
  });
  return { title: `${name(a)} → ${name(b)}`, lines, at };
}

// The graph of one community: the rendered canvas, the SVG overlay and a tooltip.

import { useEffect, useRef, useState } from "preact/hooks";
import type { RunModel } from "../model/run";
import { kindSlots, roleSlots } from "../state/colors";
import { openModel, sendRequest, watchRun } from "../state/open-run";
import { reducedMotion, revealInspector, theme } from "../state/preferences";
import { route, selectedPeer, updateRoute } from "../state/route";
import { lassoed, session, setLasso } from "../state/session";
import { plural } from "../text/format";
import { readPalette } from "./colors";
import { expandedCells } from "./expanded-cells";
import { HopOverlay } from "./hop-overlay";
import { useHops } from "./hops";
import type { Branch } from "./layout/tree";
import { mount } from "./mount";
import { Overlay } from "./overlay";
import { attachPointer } from "./pointer";
import { acquireRenderClient, type RenderClient, releaseRenderClient } from "./render-client";
import {
  bar,
  by,
  collapse,
  fitRequests,
  goal,
  hiddenKinds,
  hiddenRelations,
  opened,
  toggleGroup,
} from "./settings";
import { GraphSummary } from "./summary";
import { type Tip, Tooltip, tipOfLink, tipOfUnit } from "./tooltip";
import { packed } from "./tree";
import type { Viewport } from "./viewport";
import { groupOfUnit, type Layout, type Report, type Style } from "./worker-messages";

interface Props {
  model: RunModel;
  community: number | null;
  layout: Layout;
  /** The edges of the dissemination tree, if it is shown. */
  branches: readonly Branch[];
  /** Test id of the canvas. */
  name: string;
}

/** If this key is set in localStorage, the viewport is exposed on `window` so that tests can locate discs. */
const DEBUG_KEY = "rumormill-debug";

/** How long the camera must be still before the expanded groups are reported to the lab. */
const FOCUS_DELAY_MS = 150;

export function GraphCanvas({ model, community, layout, branches, name }: Props) {
  watchRun();
  const host = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const svg = useRef<SVGSVGElement>(null);
  const [parts, setParts] = useState<MountedGraph | null>(null);
  const [tip, setTip] = useState<Tip | null>(null);
  const [report, setReport] = useState<Report | null>(null);
  const tree = useRef(branches);
  tree.current = branches;

  useEffect(() => {
    if (!host.current || !canvas.current || !svg.current) return;
    const created = mountGraph(
      model,
      community,
      layout,
      host.current,
      canvas.current,
      svg.current,
      {
        report: setReport,
        tip: setTip,
        branches: () => tree.current,
      },
    );
    setParts(created);
    return () => {
      created.end();
      setParts(null);
      setTip(null);
    };
  }, [model, community]);

  const viewport = parts?.viewport;
  useEffect(() => viewport?.style({ layout }), [viewport, layout]);
  useEffect(() => viewport?.style({ collapse: collapse.value }), [viewport, collapse.value]);
  useEffect(() => viewport?.style({ opened: opened.value }), [viewport, opened.value]);
  useEffect(() => viewport?.style({ by: by.value }), [viewport, by.value]);
  useEffect(() => {
    viewport?.style({ hiddenKinds: [...hiddenKinds.value] });
  }, [viewport, hiddenKinds.value]);
  useEffect(() => {
    viewport?.style({ hiddenRelations: [...hiddenRelations.value] });
  }, [viewport, hiddenRelations.value]);
  useEffect(() => viewport?.style({ bar: bar.value }), [viewport, bar.value]);
  const slots = { kinds: kindSlots(model), roles: roleSlots(model) };
  useEffect(() => viewport?.style({ slots }), [viewport, JSON.stringify(slots)]);
  // Zoom to fit again when captions appear, because they need space.
  const captions = `${model.targets.length} ${model.published.roles.size > 0}`;
  useEffect(() => viewport?.refit(), [viewport, captions]);
  useEffect(
    () => viewport?.style({ palette: readPalette(theme.value === "dark") }),
    [viewport, theme.value],
  );
  useEffect(() => viewport?.style({ still: reducedMotion.value }), [viewport, reducedMotion.value]);
  useEffect(() => viewport?.style({ lassoed: lassoed.value }), [viewport, lassoed.value]);
  useEffect(() => {
    if (parts) parts.select(selectedPeer.value, goal.value);
  }, [parts, selectedPeer.value, goal.value]);
  const link = route.value.at === "run" ? route.value.link : null;
  useEffect(() => viewport?.style({ link }), [viewport, link?.join()]);
  useEffect(() => {
    if (fitRequests.value > 0) viewport?.fit();
  }, [fitRequests.value]);
  const { peerToReveal } = session.value;
  useEffect(() => {
    if (peerToReveal.value) viewport?.goTo(peerToReveal.value.peer);
  }, [peerToReveal.value]);
  useEffect(() => parts?.grow(packed(branches)), [parts, branches]);
  const event = route.value.at === "run" ? route.value.event : null;
  const operation = model.published.operationOf(event);
  const hops = useHops(model.present, event, operation !== undefined);
  const key = layout === "own" && model.isCircle ? (operation?.key ?? null) : null;
  useEffect(() => parts?.hopOverlay.show(hops, key), [parts, hops, key]);
  useEffect(() => parts?.client.replan(model.run.plan), [parts, model.run.plan]);

  return (
    <>
      <div class="picture" ref={host}>
        <canvas
          ref={canvas}
          data-testid={name}
          data-peers={report?.units ?? 0}
          data-edges-drawn={report?.edges ?? 0}
          data-edges-known={report?.known ?? 0}
          data-path={report?.path?.join("-") ?? ""}
          data-related-drawn={report?.related.drawn ?? 0}
          data-related-known={report?.related.known ?? 0}
          data-sides={report?.sides.join("-") ?? ""}
          data-layout={layout}
          data-frames={model.frames}
          role="img"
          aria-label={`${plural(report?.units ?? 0, model.aggregated ? "group" : "peer")} and ${plural(report?.edges ?? 0, "link")}; the peer list is the text alternative`}
        />
        <svg class="overlay" ref={svg} aria-hidden="true" />
        {!report && model.size > 0 && <GraphLoading />}
        {tip && <Tooltip {...tip} size={viewport?.size ?? { width: 0, height: 0 }} />}
      </div>
      {report && <GraphSummary model={model} report={report} layout={layout} branches={branches} />}
    </>
  );
}

export function GraphLoading() {
  return (
    <p class="graph-empty" role="status" data-testid="graph-loading">
      Loading the graph…
    </p>
  );
}

interface MountedGraph {
  client: RenderClient;
  viewport: Viewport;
  hopOverlay: HopOverlay;
  select(peer: number | null, goal: number | null): void;
  grow(parents: Float64Array): void;
  end(): void;
}

interface Callbacks {
  report(report: Report): void;
  tip(tip: Tip | null): void;
  branches(): readonly Branch[];
}

function styleNow(layout: Layout): Style {
  return {
    ...{ palette: readPalette(theme.peek() === "dark"), layout, collapse: collapse.peek() },
    ...{ opened: opened.peek(), hiddenKinds: [...hiddenKinds.peek()], by: by.peek() },
    ...{ hiddenRelations: [...hiddenRelations.peek()], bar: bar.peek() },
    ...{ hover: null, selected: selectedPeer.peek(), goal: goal.peek(), link: null },
    ...{ lassoed: lassoed.peek(), still: reducedMotion.peek() },
  };
}

/** Mounts a graph: connects the render worker, the overlays and the pointer handlers. */
function mountGraph(
  model: RunModel,
  community: number | null,
  layout: Layout,
  host: HTMLElement,
  canvas: HTMLCanvasElement,
  svg: SVGSVGElement,
  callbacks: Callbacks,
): MountedGraph {
  const client = acquireRenderClient(model);
  const viewport = client.viewport(community, styleNow(layout));
  const overlay = new Overlay(viewport, svg);
  const hopOverlay = new HopOverlay(viewport, svg);
  const reportFocus = focusReporter(model, client, viewport);
  const unmount = mount(viewport, host, canvas, {
    moved: () => {
      overlay.update();
      hopOverlay.update();
      reportFocus();
    },
    report: callbacks.report,
  });
  const release = attachPointer(host, viewport, pointerListener(viewport, overlay, callbacks));
  const global = globalThis as { rumormillGraph?: Viewport };
  if (localStorage.getItem(DEBUG_KEY)) global.rumormillGraph = viewport;
  return {
    ...{ client, viewport, hopOverlay },
    select: (peer, to) => {
      overlay.selected = peer;
      overlay.goal = to;
      overlay.update();
      viewport.style({ selected: peer, goal: to });
    },
    grow: (parents) => viewport.setTree(parents),
    end: () => {
      release();
      overlay.dispose();
      hopOverlay.dispose();
      unmount();
      releaseRenderClient(client);
    },
  };
}

/** Returns a debounced function that reports the expanded groups of a very large run to the lab. */
function focusReporter(model: RunModel, client: RenderClient, viewport: Viewport): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let callbacks = "";
  return () => {
    if (!model.aggregated || openModel.peek() !== model) return;
    clearTimeout(timer);
    timer = setTimeout(() => {
      const groups = expandedCells(viewport);
      if (groups.join() === callbacks) return;
      callbacks = groups.join();
      client.focus(groups);
      sendRequest({ type: "focus", groups });
    }, FOCUS_DELAY_MS);
  };
}

function pointerListener(viewport: Viewport, overlay: Overlay, callbacks: Callbacks) {
  let latest = 0;
  const hover = (unit: number | null) => {
    if (overlay.hover === unit) return;
    overlay.hover = unit;
    overlay.update();
    viewport.style({ hover: unit });
  };
  return {
    hovered: (index: number, at: [number, number]) => {
      latest += 1;
      const probe = latest;
      const unit = index < 0 ? null : (viewport.placed.units[index] ?? null);
      hover(unit);
      if (unit !== null) return callbacks.tip(tipOfUnit(viewport, unit, at, callbacks.branches()));
      void viewport.probe(at).then((link) => {
        if (probe === latest) callbacks.tip(link && tipOfLink(viewport, link, at));
      });
    },
    left: () => {
      latest += 1;
      hover(null);
      callbacks.tip(null);
    },
    clicked: (index: number, at: [number, number], more: boolean) => {
      if (index >= 0) choose(viewport, viewport.placed.units[index] ?? 0, more);
      else void viewport.probe(at).then((link) => chooseLink(link && [link.from, link.to]));
    },
    drawing: (lasso: [number, number][] | null) => overlay.draw(lasso),
    lassoed: (lasso: [number, number][]) => {
      updateRoute({ peer: null, link: null, event: null });
      setLasso(viewport.within(lasso).filter((unit) => unit > 0));
    },
  };
}

function choose(viewport: Viewport, unit: number, more: boolean): void {
  setLasso([]);
  if (unit < 0 && !viewport.model.aggregated) {
    toggleGroup(groupOfUnit(unit));
    return;
  }
  // Clicking a group's cell selects the first peer of the group.
  const peer = unit > 0 ? unit : viewport.model.groups.range(groupOfUnit(unit))[0];
  if (more && selectedPeer.peek() !== null) goal.value = peer;
  else {
    goal.value = null;
    updateRoute({ peer });
    revealInspector();
  }
}

function chooseLink(link: [number, number] | null): void {
  goal.value = null;
  setLasso([]);
  if (link && link[0] > 0 && link[1] > 0) {
    updateRoute({ link });
    revealInspector();
  } else updateRoute({ peer: null, link: null, event: null });
}

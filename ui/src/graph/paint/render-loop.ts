// The worker's side of one graph. Keeps the scene in sync with the run, and renders a frame when something has changed
// and the main thread has displayed the previous frame.

import type { EdgeRow, ServerMessage } from "../../api/types";
import { type Grouping, grouping } from "../../model/grouping";
import { NetworkHistory } from "../../model/network-state";
import type { Peers } from "../../model/peers";
import type { RunModel } from "../../model/run";
import type { Camera, Size } from "../camera";
import { kindColor } from "../colors";
import { branchesOf } from "../layout/tree";
import type { FromWorker, LinkSummary, Style, ToWorker, Unit } from "../worker-messages";
import { Arrangement, innerGap, outerGap } from "./arrange";
import { type LinkFaults, linkFaultsOf } from "./fault-markers";
import { hitLink, linkSummary } from "./hit-test";
import { LinkBudget } from "./link-budget";
import { type Link, Links } from "./links";
import { type Path, shortest } from "./paths";
import { Renderer } from "./renderer";
import { Scene, unitsOf } from "./scene";
import { LayoutTransition } from "./transition";
import { type LinkSelection, selectLinks, viewOf } from "./view";

/** Minimum frame interval, except during user interaction. It grows with the rendering time to limit CPU use. */
const DRAW_EVERY_MS = 50;
const DRAW_SHARE = 3;
/** Minimum interval between recomputations of the groups. */
const REGROUP_EVERY_MS = 400;
/** Maximum time that rendering pauses after a seek while the lab resends all peers. */
const HOLD_MS = 200;
/** Maximum time that the graph may stay frozen during repeated seeks. */
const FREEZE_MS_MAX = 400;
/** After this idle time, a complete frame with all links is rendered. */
const IDLE_MS = 200;
/** Length of each time slice when rendering all links while idle. */
const STEP_MS = 10;
/** Number of links drawn between checks of the clock. */
const BATCH = 250;

export class RenderLoop {
  private scene: Scene;
  private camera: Camera = { x: 0, y: 0, scale: 100 };
  private size: Size = { width: 0, height: 0 };
  private ratio = 1;
  private readonly arrangement = new Arrangement(() => this.placed(false));
  private readonly renderer = new Renderer();
  private readonly links = new Links();
  private readonly networkHistory = new NetworkHistory();
  /** Cache of the cut and degraded links. */
  private faults: LinkFaults | null = null;
  /** Rendering budgets. The one for user interaction is smaller, to keep up with the display. */
  private readonly budgets = { moving: new LinkBudget(12), still: new LinkBudget(28) };
  private moving = false;
  private paint_ms = 0;
  private gaps: { gap: number; inner: number | null } = { gap: 1, inner: null };
  private grouping: Grouping | null = null;
  private groupedAt = -Infinity;
  private drawn: Link[] = [];
  private path: Path | null = null;
  private transition: LayoutTransition | null = null;
  private stale = true;
  /** Whether the protocol has reported new peer positions. */
  private hasMoved = false;
  private frameRequested = false;
  /** Whether the main thread has yet to display the last frame. */
  private waiting = false;
  private holdUntil = 0;
  /** The peer states received since the last seek. */
  private peers: Peers;
  /** The peer states from before the seek, shown until all the new ones have arrived. */
  private before: Peers | null = null;
  private peersReceived = 0;
  private drawnAt = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private grouping_timer: ReturnType<typeof setTimeout> | undefined;
  private idleTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly model: RunModel,
    private readonly id: number,
    private readonly community: number | null,
    private style: Style,
    private readonly post: (message: FromWorker, transfer?: Transferable[]) => void,
  ) {
    this.peers = model.peers;
    this.scene = new Scene(model, new Int32Array(0), null);
    this.updateNetworkState();
    this.regroup();
  }

  /** Stops the timers and the force layout. */
  dispose(): void {
    this.arrangement.dispose();
    clearTimeout(this.timer);
    clearTimeout(this.idleTimer);
    clearTimeout(this.grouping_timer);
  }

  /** Handles an update of the run. `rows` are the messages to animate. */
  onUpdate(rows: readonly EdgeRow[], message: ServerMessage): void {
    this.hold(message);
    this.stale = true;
    if (message.type === "frame" && message.positions) this.hasMoved = true;
    if (this.holdUntil > performance.now()) {
      this.frameRequested = true;
      this.scheduleDraw(this.holdUntil);
      return;
    }
    this.refresh();
    if (rows.length > 0 && !this.style.still && !this.model.aggregated)
      this.renderer.particles.launch(rows, performance.now(), (row) => this.route(row));
    this.requestFrame(false);
  }

  /** After a seek, suspends rendering until all peers have been resent, to avoid flicker. */
  private hold(message: ServerMessage): void {
    if (message.type === "hello") {
      this.holdUntil = Math.min(performance.now() + HOLD_MS, this.drawnAt + FREEZE_MS_MAX);
      const was = this.before ?? this.peers;
      this.peers = this.model.peers;
      // Keep the previous state only if it is non-empty and has the same number of peers.
      this.before = was.size > 0 && was.size === this.peers.size ? was : null;
      this.peersReceived = 0;
      this.renderer.particles.clear();
    } else {
      this.peersReceived += (message.peers?.length ?? 0) + (message.groups?.length ?? 0);
      const all = this.model.aggregated ? this.model.groups.count : this.model.peers.size;
      if (this.peersReceived < all) return;
      this.holdUntil = 0;
      this.before = null;
    }
  }

  private route([from, to, kind, community]: EdgeRow) {
    if (this.community !== null && community !== this.community) return null;
    if (this.style.hiddenKinds.includes(kind)) return null;
    const [a, b] = [this.scene.indexOf(from), this.scene.indexOf(to)];
    if (a < 0 || b < 0 || a === b) return null;
    return { from: a, to: b, color: kindColor(this.scene.kindSlot(kind), this.style.palette.dark) };
  }

  /** Updates the scene for new peers, changed groups, and partitions that start or end. */
  private refresh(): void {
    const { collapse } = this.style;
    const networkChanged = this.updateNetworkState();
    const wait = this.groupedAt + REGROUP_EVERY_MS - performance.now();
    clearTimeout(this.grouping_timer);
    if (collapse !== "none" && (wait <= 0 || (networkChanged && collapse === "side")))
      this.regroup();
    else this.scene.tally();
    if (collapse !== "none" && wait > 0)
      this.grouping_timer = setTimeout(() => {
        this.refresh();
        this.requestFrame(false);
      }, wait + 1);
    // While peers are still arriving after a seek, their community membership is incomplete.
    if (this.before === null) this.syncUnits();
    if (this.hasMoved && this.style.layout === "own")
      this.placed(this.arrangement.place(this.scene, "own"));
    this.hasMoved = false;
    this.arrangement.updateForceLinks();
  }

  /** Updates the active network faults. Returns whether they changed. */
  private updateNetworkState(): boolean {
    const { model } = this;
    const isChanged = this.networkHistory.seek(
      model.run.plan,
      model.now,
      model.aggregated ? 0 : model.size,
    );
    if (isChanged) this.faults = null;
    return isChanged;
  }

  private syncUnits(): void {
    const units = unitsOf(this.model, this.community, this.grouping, this.style.opened);
    const same =
      units.length === this.scene.count && units.every((u, i) => u === this.scene.units[i]);
    if (!same) this.rebuildScene(units);
  }

  private regroup(): void {
    this.groupedAt = performance.now();
    const next = this.style.collapse === "none" ? null : grouping(this.model, this.style.collapse);
    const before = this.grouping;
    this.grouping = next;
    const same = next && before && next.of.length === before.of.length;
    if (same && next.of.every((group, peer) => group === before.of[peer])) this.scene.tally();
    else this.rebuildScene();
  }

  private rebuildScene(
    units = unitsOf(this.model, this.community, this.grouping, this.style.opened),
  ): void {
    this.scene = new Scene(this.model, units, this.grouping);
    this.renderer.particles.clear();
    this.stale = true;
    this.placed(this.arrangement.place(this.scene, this.style.layout));
  }

  private placed(isNew: boolean): void {
    const { scene } = this;
    this.gaps = { gap: outerGap(scene), inner: innerGap(scene) };
    const [units, coords] = [scene.units.slice(), scene.coords.slice()];
    const placed = {
      ...{ units, coords, sizes: scene.sizes, isNew },
      ...this.gaps,
    };
    this.post({ type: "placed", graphId: this.id, placed }, [units.buffer, coords.buffer]);
    this.requestFrame(false);
  }

  handle(message: ToWorker): void {
    if (message.type === "look") this.setCamera(message.size, message.ratio, message.camera);
    else if (message.type === "style") this.restyle(message.style);
    else if (message.type === "shown") this.shown();
    else if (message.type === "drag") this.drag(message.unit, message.x, message.y, message.held);
    else if (message.type === "probe") this.probe(message.probeId, message.at);
    else if (message.type === "tree" && this.arrangement.setTree(branchesOf(message.parents)))
      this.placed(true);
  }

  private setCamera(size: Size, ratio: number, camera: Camera): void {
    Object.assign(this, { size, ratio, camera });
    this.requestFrame(true);
  }

  private restyle(change: Partial<Style>): void {
    const before = this.style;
    this.style = { ...before, ...change };
    const { collapse, opened, layout, hiddenKinds } = this.style;
    if (hiddenKinds !== before.hiddenKinds) this.stale = true;
    if (collapse !== before.collapse) this.regroup();
    else if (opened !== before.opened) this.rebuildScene();
    else if (layout !== before.layout) this.relayout();
    this.requestFrame(true);
  }

  private relayout(): void {
    const { scene, style } = this;
    // The force layout has its own animation.
    const animates = !style.still && style.layout !== "force";
    this.transition = animates ? LayoutTransition.from(scene.coords, performance.now()) : null;
    this.placed(this.arrangement.place(scene, style.layout));
  }

  /** Handles a change of the run's plan, which can affect sites and partitions. */
  replan(): void {
    this.regroup();
    this.refresh();
    this.requestFrame(true);
  }

  private drag(unit: Unit, x: number, y: number, held: boolean): void {
    this.arrangement.drag(unit, x, y, held);
    this.requestFrame(true);
  }

  private probe(probeId: number, at: [number, number]): void {
    const { scene, camera, size } = this;
    const curved = this.drawn.length < 300;
    const link = hitLink(this.drawn, scene, camera, size, at, curved);
    const card: LinkSummary | null = link && linkSummary(link, scene, this.style.hiddenKinds);
    this.post({ type: "probed", graphId: this.id, probeId, link: card });
  }

  /** Schedules a frame: immediately if `urgent` (user interaction), otherwise at the throttled rate. */
  private requestFrame(urgent: boolean): void {
    this.frameRequested = true;
    this.moving ||= urgent;
    clearTimeout(this.idleTimer);
    if (this.waiting) return;
    const now = performance.now();
    if (urgent) this.scheduleDraw(now);
    else this.scheduleDraw(Math.max(now, this.holdUntil, this.drawnAt + this.every));
  }

  /** The interval between non-urgent frames. */
  private get every(): number {
    return Math.max(DRAW_EVERY_MS, DRAW_SHARE * this.paint_ms);
  }

  private scheduleDraw(at: number): void {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.draw(), Math.max(0, at - performance.now()));
  }

  /** Called when the main thread has displayed the last frame. */
  private shown(): void {
    this.waiting = false;
    if (this.frameRequested) this.requestFrame(this.moving);
    else if (this.renderer.particles.busy) this.send(this.renderer.animate(performance.now()));
  }

  private draw(): void {
    if (this.waiting || this.size.width === 0) return;
    const began = performance.now();
    if (began < this.holdUntil) {
      this.scheduleDraw(this.holdUntil);
      return;
    }
    if (this.holdUntil > 0) {
      this.holdUntil = 0;
      this.refresh();
    }
    this.frameRequested = false;
    const budget = this.moving ? this.budgets.moving : this.budgets.still;
    this.moving = false;
    const chosen = this.choose(budget.links(this.model.aggregated));
    this.drawn = chosen.links;
    this.scene.before = this.before;
    const resting = this.scene.coords;
    if (this.transition) this.scene.coords = this.transition.at(resting, began);
    this.renderer.paint(this.view(chosen), chosen.links);
    this.scene.coords = resting;
    if (this.transition?.isOver(began)) this.transition = null;
    this.frameRequested ||= this.transition !== null;
    this.moving ||= this.transition !== null;
    // Nobody has touched a graph that has just opened, so its complete frame need not wait.
    const idle_ms = this.drawnAt === 0 ? 0 : IDLE_MS;
    this.drawnAt = performance.now();
    this.paint_ms = this.drawnAt - began;
    budget.record(this.paint_ms);
    this.send(this.renderer.bitmap(this.drawnAt));
    const isComplete = this.drawn.length >= this.links.list.length || this.model.aggregated;
    if (!isComplete && !this.frameRequested)
      this.idleTimer = setTimeout(() => this.renderAllLinks(), idle_ms);
  }

  /** Renders all links in time slices while idle. Any change cancels the rendering. */
  private renderAllLinks(): void {
    const chosen = this.choose(Number.MAX_SAFE_INTEGER);
    const steps = this.renderer.inSteps(this.view(chosen), chosen.links, BATCH);
    const on = () => {
      const until = performance.now() + STEP_MS;
      while (performance.now() < until)
        if (steps.next().done) {
          this.drawn = chosen.links;
          return this.send(this.renderer.bitmap(performance.now()));
        }
      this.idleTimer = setTimeout(on, 0);
    };
    on();
  }

  private choose(max: number): LinkSelection {
    const { model, scene, style } = this;
    scene.slots = style.slots;
    if (this.stale) {
      this.links.gather(model, scene, this.community, new Set(style.hiddenKinds));
      this.stale = false;
      this.faults = null;
    }
    const { selected, goal } = style;
    const both = selected !== null && goal !== null;
    this.path = both ? shortest(model.edges.list, selected, goal) : null;
    return selectLinks(this.links, scene, style, this.path, model.now, max);
  }

  private view(chosen: LinkSelection) {
    const { scene, camera, size, ratio, style } = this;
    const { sides } = this.networkHistory.networkState;
    return viewOf({
      ...{ scene, camera, size, ratio, style, sides, chosen, broken: this.linkFaults() },
      ...this.gaps,
      ...{ path: this.path, branches: this.arrangement.branches, now: this.model.now },
    });
  }

  /** Returns the cut and degraded links, recomputed when the links or the faults have changed. */
  private linkFaults(): LinkFaults {
    const { networkState } = this.networkHistory;
    this.faults ??= linkFaultsOf(
      this.model.aggregated ? [] : this.links.list,
      this.scene.count,
      networkState,
    );
    return this.faults;
  }

  private send(bitmap: ImageBitmap): void {
    this.waiting = true;
    const { links, path, paint_ms } = this;
    const { networkState } = this.networkHistory;
    const report = {
      ...{ units: this.scene.count, edges: this.drawn.length, paint_ms },
      ...{ related: this.renderer.related, longest: this.renderer.longest },
      groups: this.model.aggregated ? [] : this.scene.groupSummaries(),
      known: links.list.length + (this.community === null ? this.model.edges.hidden : 0),
      ...{ path: path?.peers ?? null, forward: path?.forward ?? true },
      sides: networkState.sides?.counts ?? [],
      networkState: {
        ...this.linkFaults().report,
        everywhere: networkState.isChanged ? networkState.everywhere : null,
      },
    };
    const { camera } = this;
    this.post({ type: "drawn", graphId: this.id, bitmap, camera, report }, [bitmap]);
  }
}

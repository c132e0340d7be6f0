// Draws neighbor relations as thin lines under the discs. On a key ring they are arcs perpendicular to the ring, so
// that short links stay near the rim and long ones pass near the centre.

import { type Camera, type Size, toScreen } from "../camera";
import { relationColor } from "../colors";
import type { RelationReport, Style } from "../worker-messages";
import { REPLICA_RELATION } from "./key-ring";
import type { Scene } from "./scene";
import type { Context2D } from "./strokes";

/** Maximum number of lines. Above it, only the highlighted peer's lines are drawn. */
const LINES_MAX = 700;
/** Number of lines above which they are drawn progressively fainter. */
const SPARSE = 60;
const STRONG = 0.75;
const FAINT = 0.08;
/** Opacity factor for the lines to a peer's second and later neighbors in each relation. */
const FURTHER = 0.4;
/** Opacity factor for the other peers' lines while one peer is highlighted. */
const ASIDE = 0.25;

export interface RelationContext {
  scene: Scene;
  camera: Camera;
  size: Size;
  style: Style;
  /** Returns a peer's screen position. On a key ring this is its true position, even if its disc was moved. */
  at: (peer: number) => [number, number] | null;
  /** The hovered peer, falling back to the selected one. */
  highlighted: number | null;
  isCircle: boolean;
}

/** Draws all visible relations and returns the line counts. */
export function drawRelations(g: Context2D, context: RelationContext): RelationReport {
  const { scene, style, highlighted } = context;
  const { relations } = scene.model;
  const hidden = new Set(style.hiddenRelations);
  // On a key ring, replicas are shown as arcs of the ring instead of as lines.
  if (context.isCircle) hidden.add(relations.named(REPLICA_RELATION));
  const shown = relations.totals.reduce(
    (sum, [, links], name) => sum + (hidden.has(name) ? 0 : links),
    0,
  );
  const isWhole = relations.links > 0 && shown <= LINES_MAX;
  let drawn = 0;
  if (isWhole) {
    const alpha = Math.max(FAINT, STRONG * Math.min(1, SPARSE / shown) ** 0.5);
    g.lineWidth = 1;
    for (const peer of relations.peers())
      if (peer !== highlighted)
        drawn += linesOf(g, context, peer, hidden, alpha * (highlighted === null ? 1 : ASIDE));
  }
  if (highlighted !== null) {
    g.lineWidth = 1.8;
    drawn += linesOf(g, context, highlighted, hidden, 0.95);
  }
  g.globalAlpha = 1;
  g.lineWidth = 1;
  return { drawn, known: shown };
}

function linesOf(
  g: Context2D,
  context: RelationContext,
  peer: number,
  hidden: ReadonlySet<number>,
  alpha: number,
): number {
  const from = context.at(peer);
  if (!from) return 0;
  const { palette } = context.style;
  let drawn = 0;
  const draw = (others: readonly number[]) => {
    g.beginPath();
    for (const other of others) {
      const to = other === peer ? null : context.at(other);
      if (!to) continue;
      drawn += 1;
      g.moveTo(...from);
      if (context.isCircle) orthogonalArc(g, from, to, context);
      else g.lineTo(...to);
    }
    g.stroke();
  };
  context.scene.model.relations.each(peer, (name, others) => {
    if (hidden.has(name)) return;
    g.strokeStyle = relationColor(name, palette.dark);
    // Emphasise the first neighbor.
    g.globalAlpha = alpha;
    draw(others.slice(0, 1));
    g.globalAlpha = alpha * (peer === context.highlighted ? 1 : FURTHER);
    draw(others.slice(1));
  });
  return drawn;
}

/** Draws an arc that meets the ring at right angles at both ends. */
function orthogonalArc(
  g: Context2D,
  from: [number, number],
  to: [number, number],
  { camera, size }: RelationContext,
) {
  const middle = toScreen(camera, size, 0, 0);
  const [a, b] = [
    Math.atan2(from[1] - middle[1], from[0] - middle[0]),
    Math.atan2(to[1] - middle[1], to[0] - middle[0]),
  ];
  const half = Math.abs(Math.atan2(Math.sin(b - a), Math.cos(b - a))) / 2;
  // Join nearly opposite points with a straight line, because the arc's radius would be huge.
  if (half > 1.55) g.lineTo(...to);
  else g.arcTo(...middle, ...to, camera.scale * Math.tan(half));
}

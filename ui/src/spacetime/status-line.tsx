// The status line below the diagram: the visible range, counts, and anything omitted.

import { Legend } from "../graph/legend";
import type { RunModel } from "../model/run";
import { exact, span as formatSpan, outOf, plural } from "../text/format";
import type { Span } from "./geometry";
import type { Landmarks } from "./landmarks";
import type { Scene } from "./scene";

interface StatusLineProps {
  model: RunModel;
  scene: Scene | null;
  span: Span;
  landmarks: Landmarks;
}

export function StatusLine({ model, scene, span, landmarks }: StatusLineProps) {
  return (
    <div class="spacetime-words" id="spacetime-words">
      {scene ? <SceneSummary {...{ scene, span, landmarks }} /> : <p>Reading the recording…</p>}
      <span class="grow" />
      <Legend model={model} />
    </div>
  );
}

function SceneSummary({
  scene,
  span,
  landmarks,
}: Omit<StatusLineProps, "model"> & { scene: Scene }) {
  const parts = [
    `${formatSpan(span[0])} to ${formatSpan(span[1])}`,
    scene.density
      ? `${plural(scene.total, "event")} aggregated · ${outOf(scene.shown, scene.of, "message")} drawn`
      : `${plural(countIn(scene, span), "event")}, ${plural(arrowsIn(scene, span), "message")}`,
  ];
  if (scene.quiet > 0) parts.push(`${plural(scene.quiet, "idle peer")} hidden`);
  const rowless = scene.hidden > 0 ? plural(scene.hidden, "peer") : "peers";
  if (scene.stubs > 0) parts.push(`${exact(scene.stubs)} more to or from ${rowless} not shown`);
  else if (scene.hidden > 0) parts.push(`${rowless} not shown`);
  if (landmarks.more) parts.push("only the first faults and crashes are marked");
  return (
    <p data-testid="spacetime-words" role="status">
      {parts.join(" · ")}
    </p>
  );
}

function countIn(scene: Scene, [from, to]: Span): number {
  return scene.marks.filter(({ event }) => event.t >= from && event.t <= to).length;
}

function arrowsIn(scene: Scene, [from, to]: Span): number {
  return scene.arrows.filter(
    ({ t0, t1, fromRow, toRow }) => t1 >= from && t0 <= to && fromRow >= 0 && toRow >= 0,
  ).length;
}

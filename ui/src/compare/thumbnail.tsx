// Thumbnail of a run at one point in time: peers on a ring, coloured by progress, and their links.

import { useEffect, useRef } from "preact/hooks";
import { progressColor, readPalette } from "../graph/colors";
import { Status } from "../model/peers";
import type { RunModel } from "../model/run";
import { theme } from "../state/preferences";
import { exact, plural, span } from "../text/format";
import type { ComparedRun } from "./compared-run";

/** Maximum number of links drawn, busiest first. The caption counts all of them. */
const LINKS_MAX = 1200;
const PEERS_MAX = 4000;

function draw(canvas: HTMLCanvasElement, of: RunModel, dark: boolean): number {
  const ratio = devicePixelRatio || 1;
  const size = canvas.clientWidth;
  canvas.width = size * ratio;
  canvas.height = size * ratio;
  const context = canvas.getContext("2d");
  if (!context) return 0;
  context.scale(ratio, ratio);
  const colors = readPalette(dark);
  const peerCount = of.peers.size;
  const middle = size / 2;
  const radius = middle - 10;
  const positionOf = (id: number): [number, number] => {
    const turn = ((id - 1) / Math.max(1, peerCount)) * 2 * Math.PI - Math.PI / 2;
    return [middle + radius * Math.cos(turn), middle + radius * Math.sin(turn)];
  };
  const links = [...of.edges.list].sort((a, b) => b.count - a.count).slice(0, LINKS_MAX);
  const most = Math.max(1, links[0]?.count ?? 1);
  context.strokeStyle = colors.quiet;
  for (const link of links) {
    context.globalAlpha = 0.08 + 0.4 * (Math.log1p(link.count) / Math.log1p(most));
    context.beginPath();
    context.moveTo(...positionOf(link.from));
    context.lineTo(...positionOf(link.to));
    context.stroke();
  }
  context.globalAlpha = 1;
  const disc = Math.max(1, Math.min(6, (radius * 2.4) / Math.max(1, peerCount)));
  for (let id = 1; id <= Math.min(peerCount, PEERS_MAX); id += 1) {
    const status = of.peers.status[id];
    const share = of.peers.progress[id] ?? -1;
    context.beginPath();
    context.arc(...positionOf(id), disc, 0, 2 * Math.PI);
    context.fillStyle = share < 0 ? colors.quiet : progressColor(share, colors);
    context.strokeStyle = context.fillStyle;
    if (status === Status.Up || status === Status.Paused) context.fill();
    else context.stroke();
  }
  return links.length;
}

export function RunThumbnail({ of, title }: { of: ComparedRun; title: string }) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const tick = of.tick.value;
  const model = of.model;
  const dark = theme.value === "dark";
  useEffect(() => {
    if (!canvas.current || !model || model.aggregated) return;
    const drawn = draw(canvas.current, model, dark);
    canvas.current.dataset["links"] = String(drawn);
  }, [tick, model, dark]);
  if (of.error.value) return <p class="empty">{of.error.value}</p>;
  if (!model) return <p class="empty">Opening {title}…</p>;
  const links = model.edges.list.length + model.edges.hidden;
  const caption = [
    `${plural(model.size, "peer")}, ${exact(model.done)} done`,
    `${plural(links, "link")}, ${plural(model.run.messages.sent, "message")}`,
  ];
  return (
    <figure class="compare-picture" data-t={model.cursor?.t ?? model.t} data-done={model.done}>
      {model.aggregated ? (
        <p class="empty">Too many peers for a preview. Open the run to see them.</p>
      ) : (
        <canvas ref={canvas} role="img" aria-label={`${title}: ${caption.join("; ")}`} />
      )}
      <figcaption class="quiet">
        at {span(model.cursor?.t ?? model.t)}: {caption.join("; ")}
      </figcaption>
    </figure>
  );
}

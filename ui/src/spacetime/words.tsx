// The status line below the diagram: the visible range, counts, and anything omitted.

import { Legend } from "../graph/legend";
import type { Bench } from "../model/run";
import { exact, outOf, plural, span as spanWords } from "../words/format";
import type { Span } from "./geometry";
import type { Landmarks } from "./landmarks";
import type { Picture } from "./picture";

interface WordsProps {
  bench: Bench;
  picture: Picture | null;
  span: Span;
  landmarks: Landmarks;
}

export function Words({ bench, picture, span, landmarks }: WordsProps) {
  return (
    <div class="spacetime-words" id="spacetime-words">
      {picture ? <PictureWords {...{ picture, span, landmarks }} /> : <p>Reading the recording…</p>}
      <span class="grow" />
      <Legend bench={bench} />
    </div>
  );
}

function PictureWords({
  picture,
  span,
  landmarks,
}: Omit<WordsProps, "bench"> & { picture: Picture }) {
  const parts = [
    `${spanWords(span[0])} to ${spanWords(span[1])}`,
    picture.density
      ? `${plural(picture.total, "event")} aggregated · ${outOf(picture.shown, picture.of, "message")} drawn`
      : `${plural(countIn(picture, span), "event")}, ${plural(arrowsIn(picture, span), "message")}`,
  ];
  if (picture.quiet > 0) parts.push(`${plural(picture.quiet, "idle peer")} hidden`);
  const rowless = picture.hidden > 0 ? plural(picture.hidden, "peer") : "peers";
  if (picture.stubs > 0) parts.push(`${exact(picture.stubs)} more to or from ${rowless} not shown`);
  else if (picture.hidden > 0) parts.push(`${rowless} not shown`);
  if (landmarks.more) parts.push("only the first faults and crashes are marked");
  return (
    <p data-testid="spacetime-words" role="status">
      {parts.join(" · ")}
    </p>
  );
}

function countIn(picture: Picture, [from, to]: Span): number {
  return picture.marks.filter(({ event }) => event.t >= from && event.t <= to).length;
}

function arrowsIn(picture: Picture, [from, to]: Span): number {
  return picture.arrows.filter(
    ({ t0, t1, fromRow, toRow }) => t1 >= from && t0 <= to && fromRow >= 0 && toRow >= 0,
  ).length;
}

// The frame around a plot: title, legend, data table and export buttons.

import type { ComponentChildren, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { type Histogram, histogramCsv } from "./histogram";
import { Bars } from "./histogram-chart";
import { type Curve, csv, type PlotData } from "./model";
import { Plot } from "./plot";
import { download, fileName, raster, standalone } from "./save";
import { inUnit } from "./units";

/** Maximum number of rows in the data table. Longer series are sampled. */
const ROWS_MAX = 60;

interface FrameProps {
  id: string;
  title: string;
  /** The curves that an export names in its legend. */
  legend?: readonly Curve[];
  table: () => string;
  asTable: ComponentChildren;
  actions?: ComponentChildren;
  children: (width: number, svgRef: RefObject<SVGSVGElement | null>) => ComponentChildren;
}

function useWidth(): [RefObject<HTMLElement | null>, number] {
  const host = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(560);
  useEffect(() => {
    const of = host.current;
    if (!of) return;
    const observer = new ResizeObserver(() => setWidth(Math.max(240, Math.round(of.clientWidth))));
    observer.observe(of);
    return () => observer.disconnect();
  }, []);
  return [host, width];
}

function FigureFrame({ id, title, legend = [], table, asTable, actions, children }: FrameProps) {
  const [host, width] = useWidth();
  const svgRef = useRef<SVGSVGElement>(null);
  const [open, setOpen] = useState(false);
  const saveSvg = () => {
    if (svgRef.current) download(standalone(svgRef.current, title, legend), fileName(title, "svg"));
  };
  const savePng = async () => {
    if (!svgRef.current) return;
    download(await raster(standalone(svgRef.current, title, legend)), fileName(title, "png"));
  };
  const saveCsv = () => download(new Blob([table()], { type: "text/csv" }), fileName(title, "csv"));
  return (
    <figure class="figure-plot" ref={host} data-testid={`plot-${id}`}>
      <figcaption>
        <h2>{title}</h2>
        <span class="grow" />
        {actions}
        <button type="button" class="plain" aria-expanded={open} onClick={() => setOpen(!open)}>
          {open ? "Plot" : "Table"}
        </button>
        <button
          type="button"
          class="plain"
          data-testid={`png-${id}`}
          aria-label={`Save ${title} as PNG`}
          onClick={() => void savePng()}
        >
          PNG
        </button>
        <button
          type="button"
          class="plain"
          data-testid={`svg-${id}`}
          aria-label={`Save ${title} as SVG`}
          onClick={saveSvg}
        >
          SVG
        </button>
        <button
          type="button"
          class="plain"
          data-testid={`csv-${id}`}
          aria-label={`Save ${title} as CSV`}
          onClick={saveCsv}
        >
          CSV
        </button>
      </figcaption>
      {open ? <div class="plot-table">{asTable}</div> : children(width, svgRef)}
    </figure>
  );
}

interface PlotFigureProps {
  id: string;
  data: PlotData;
  height?: number;
  cursor?: number | null;
  onPick?: (x: number) => void;
  actions?: ComponentChildren;
}

export function PlotFigure({ id, data, height = 180, cursor, onPick, actions }: PlotFigureProps) {
  return (
    <FigureFrame
      id={id}
      title={data.title}
      legend={data.curves}
      table={() => csv(data)}
      asTable={<Table data={data} />}
      actions={actions}
    >
      {(width, svgRef) => (
        <>
          <Plot
            data={data}
            width={width}
            height={height}
            cursor={cursor ?? null}
            onPick={onPick}
            svgRef={svgRef}
          />
          {data.curves.length > 1 && <PlotLegend data={data} />}
        </>
      )}
    </FigureFrame>
  );
}

function PlotLegend({ data }: { data: PlotData }) {
  return (
    <ul class="plot-key">
      {data.curves.map((curve) => (
        <li key={curve.id}>
          <svg width="18" height="8" aria-hidden="true">
            <line
              x1="0"
              x2="18"
              y1="4"
              y2="4"
              stroke={curve.color}
              stroke-width="2"
              stroke-dasharray={curve.dash}
            />
          </svg>
          {curve.name}
        </li>
      ))}
    </ul>
  );
}

/** Returns the caption of a table that shows only a sample of its rows (1 in `every`). */
export function sampleSentence(every: number, rows: number): string {
  return every > 1 ? `Showing 1 row in ${every}; the CSV file has all ${rows}.` : "";
}

function Table({ data }: { data: PlotData }) {
  const every = Math.max(1, Math.ceil(data.x.length / ROWS_MAX));
  return (
    <table>
      <caption class="quiet">{sampleSentence(every, data.x.length)}</caption>
      <thead>
        <tr>
          <th scope="col">{data.xName}</th>
          {data.curves.map((curve) => (
            <th scope="col" key={curve.id}>
              {curve.name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {data.x.map((x, i) =>
          i % every ? null : (
            <tr key={x}>
              <th scope="row" class="number">
                {data.xNames?.[i] ?? inUnit(x, data.xUnit)}
              </th>
              {data.curves.map((curve) => {
                const value = curve.values[i] ?? null;
                return (
                  <td key={curve.id} class="number">
                    {value === null ? "–" : inUnit(value, data.unit)}
                  </td>
                );
              })}
              {data.warnings && <td class="lost">{data.warnings[i]}</td>}
            </tr>
          ),
        )}
      </tbody>
    </table>
  );
}

export function HistogramFigure({
  of,
  color,
  height = 180,
}: {
  of: Histogram;
  color: string;
  height?: number;
}) {
  return (
    <FigureFrame
      id={of.id}
      title={of.name}
      table={() => histogramCsv(of)}
      asTable={
        <table>
          <thead>
            <tr>
              <th scope="col">from</th>
              <th scope="col">to</th>
              <th scope="col">count</th>
            </tr>
          </thead>
          <tbody>
            {of.buckets.map(([from, to, count]) => (
              <tr key={from}>
                <td class="number">{inUnit(from, of.unit)}</td>
                <td class="number">{inUnit(to, of.unit)}</td>
                <td class="number">{count}</td>
              </tr>
            ))}
          </tbody>
        </table>
      }
    >
      {(width, svgRef) => (
        <Bars of={of} color={color} width={width} height={height} svgRef={svgRef} />
      )}
    </FigureFrame>
  );
}

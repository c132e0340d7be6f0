// Tests that metrics, comparisons and sweeps plot the values that the lab computed.

import { describe, expect, it } from "vitest";
import type { Metrics, Series } from "../../src/api/analysis";
import type { Sweep } from "../../src/api/jobs";
import { measures, overlay, valueAt } from "../../src/compare/overlay";
import { measureName, sweepPlot, xValues } from "../../src/jobs/sweep-plot";
import { columns, type Direction, groupsOf, plotOf } from "../../src/metrics/groups";
import { csv } from "../../src/plot/model";

function series(id: string, group: string, values: (number | null)[]): Series {
  return { id, name: id, unit: "messages/s", group, kind: "rate", values, peak: null, mean: null };
}

function metrics(dt: number, all: Series[]): Metrics {
  return { from: 0, to: dt * (all[0]?.values.length ?? 0), dt, series: all, histograms: [] };
}

describe("metrics", () => {
  const target = (part: string, values: number[]) => ({
    ...series(`target:messages:${part}`, "progress", values),
    ...{ unit: "", kind: "gauge" as const },
  });
  const of = metrics(0.5, [
    series("sent", "messages", [4, 6]),
    series("sent:push", "messages", [1, 2]),
    series("sent:ack", "messages", [3, 4]),
    series("lost:push", "messages", [0, 1]),
    { ...series("in_flight", "messages", [0, 9]), unit: "messages" },
    target("min", [0, 1]),
    target("median", [1, 2]),
    target("max", [2, 3]),
    series("cpu:1", "processor", [0.5, 0.6]),
  ]);
  const group = (id: string, direction: Direction = "sent") =>
    groupsOf(of, direction).find((one) => one.id === id);

  it("have one column per interval", () => expect(columns(of)).toEqual([0, 0.5]));

  it("are grouped into totals, per-kind plots and other groups", () => {
    const ids = groupsOf(of, "lost").map((one) => one.id);
    expect(ids).toEqual([
      "messages",
      "messages-kinds",
      "under-way",
      "progress-messages",
      "processor",
    ]);
    expect(group("messages")?.series.map((one) => one.id)).toEqual(["sent"]);
    expect(group("messages-kinds")?.series.map((one) => one.name)).toEqual(["push", "ack"]);
    expect(group("messages-kinds", "lost")?.series.map((one) => one.name)).toEqual(["push"]);
  });

  it("show progress as a median with a min-max band", () => {
    const progress = group("progress-messages");
    if (!progress) throw new Error("no progress");
    const plot = plotOf(progress, columns(of), [], false);
    expect(plot.curves[0]?.values).toEqual([1, 2]);
    expect(plot.curves[0]?.band).toEqual([
      [0, 2],
      [1, 3],
    ]);
  });

  it("keep each kind's colour when the series are reordered", () => {
    const kinds = group("messages-kinds");
    if (!kinds) throw new Error("no kinds");
    const reversed = { ...kinds, series: kinds.series.toReversed() };
    const color = (id: string, from = kinds) =>
      plotOf(from, columns(of), ["ack", "push"], false).curves.find((c) => c.id === id)?.color;
    expect(color("sent:push")).toBe(color("sent:push", reversed));
    expect(color("sent:push")).not.toBe(color("sent:ack"));
  });

  it("use dashes when colours run out", () => {
    const many = Array.from({ length: 8 }, (_, i) => series(`s${i}`, "many", [1]));
    const plot = plotOf({ id: "many", title: "many", series: many }, [0], [], false);
    expect(new Set(plot.curves.map((c) => `${c.color} ${c.dash}`)).size).toBe(8);
  });
});

describe("comparisons", () => {
  const short = metrics(1, [series("sent", "sent", [5, 6])]);
  const long = metrics(2, [series("sent", "sent", [7, 8]), series("lost", "lost", [0, 1])]);

  it("include every metric that any run has", () => {
    expect(measures([short, null, long]).map((one) => one.id)).toEqual(["sent", "lost"]);
  });

  it("put runs of different lengths on one axis", () => {
    const [sent] = measures([short, long]);
    if (!sent) throw new Error("no measure");
    const plot = overlay(sent, [short, long], ["a", "b"], false);
    expect([plot.x[0], plot.x.at(-1)]).toEqual([0, 4]);
    expect(plot.curves.map((c) => c.id)).toEqual(["A", "B"]);
    expect(plot.curves[0]?.values.at(-1)).toBeNull();
    expect(plot.curves[1]?.values.at(-1)).toBe(8);
    expect(plot.curves[0]?.dash).not.toBe(plot.curves[1]?.dash);
  });

  it("look up a metric's value by time", () => {
    const [of] = long.series;
    if (!of) throw new Error("no series");
    expect([-1, 0, 1.99, 2, 4, 4.01].map((t) => valueAt(long, of, t))).toEqual([
      null,
      7,
      7,
      8,
      8,
      null,
    ]);
  });
});

describe("sweeps", () => {
  const point = (value: number | string, values: number[]) => {
    const [min, max] = [Math.min(...values), Math.max(...values)];
    const mean = values.reduce((a, b) => a + b, 0) / values.length;
    const sent = { unit: "messages", mean, min, max, p50: mean, sd: 0, values };
    const runs = values.length;
    return {
      value,
      runs,
      done: runs,
      outcomes: { completed: runs },
      failing: [],
      measures: { sent },
    };
  };
  const sweep: Sweep = {
    parameter: "peers",
    measures: ["sent"],
    points: [point(1000, [8, 10]), point(10, [1, 3])],
  };

  it("plot sorted points with range bands and per-run dots", () => {
    const plot = sweepPlot(sweep, "sent", "#000");
    expect(plot.x).toEqual([10, 1000]);
    expect(plot.logX).toBe(true);
    expect(plot.curves[0]?.values).toEqual([2, 9]);
    expect(plot.curves[0]?.band).toEqual([
      [1, 3],
      [8, 10],
    ]);
    expect(plot.curves[0]?.dots).toHaveLength(4);
  });

  it("show failed and missing runs in the plot and its CSV", () => {
    const broken = { ...point(20, [4]), runs: 4, done: 3, outcomes: { completed: 1, violated: 2 } };
    const plot = sweepPlot({ ...sweep, points: [broken, point(10, [1])] }, "sent", "#000");
    expect(plot.warnings).toEqual(["", "2 violated, 1 not run"]);
    expect(csv(plot).split("\r\n")[2]).toBe('20,4,4,4,"2 violated, 1 not run"');
  });

  it("keep non-numeric points in their given order", () => {
    const named = { ...sweep, points: [point("on", [1]), point("off", [2])] };
    expect(xValues(named)).toEqual({ x: [1, 2], named: true });
    const plot = sweepPlot(named, "sent", "#000");
    expect(plot.xNames).toEqual(["on", "off"]);
    expect(csv(plot).split("\r\n")[1]).toMatch(/^on,1,/);
  });
});

it("formats metric names with their units", () => {
  const names = ["messages_sent", "cost_us", "efficiency_per_min", "min", "width_kbit"];
  const labels = ["messages sent", "cost, µs", "efficiency, per minute", "min", "width, kbit/s"];
  expect(names.map(measureName)).toEqual(labels);
});

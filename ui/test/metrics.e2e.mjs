// The metrics view: its plots, tables and downloads, checked against the trace.

import { readFile } from "node:fs/promises";
import { messages, simulate } from "./oracle.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** Clicks a download button and returns the file's bytes. */
async function file(lab, button) {
  const [download] = await Promise.all([lab.page.waitForEvent("download"), lab.click(button)]);
  return readFile(await download.path());
}

function table(bytes) {
  const [head, ...rows] = bytes.toString("utf8").trim().split("\r\n");
  const names = head.split(",");
  return { names, rows: rows.map((row) => row.split(",").map(Number)) };
}

/** Converts each series of rates back to a total count. */
function totals({ names, rows }) {
  const dt = rows.length > 1 ? rows[1][0] - rows[0][0] : 1;
  return Object.fromEntries(
    names
      .slice(1)
      .map((name, i) => [name, rows.reduce((sum, row) => sum + (row[i + 1] || 0), 0) * dt]),
  );
}

const near = (a, b, share = 0.002) => Math.abs(a - b) <= Math.max(1.5, Math.abs(b) * share);

async function rates(lab, events) {
  await holds(
    "the metrics view shows plots",
    async () => (await lab.page.locator(".figure-plot").count()) >= 3,
  );
  const sent = events.filter((e) => e.kind === "sent");
  const answer = table(await file(lab, "csv-messages"));
  const sums = totals(answer);
  const found = Object.entries(sums).filter(([name]) => name.startsWith("sent "));
  await holds("the CSV file counts all sent messages", async () => {
    const sum = found.reduce((all, [, value]) => all + value, 0);
    console.log(`        ${sum.toFixed(1)} in the file, ${sent.length} in the trace`);
    return found.length > 0 && near(sum, sent.length);
  });
}

async function latencies(lab, events) {
  const pairs = messages(events).filter(([, end]) => end?.kind === "delivered");
  const kinds = [...new Set(pairs.map(([sent]) => sent.name))];
  for (const kind of kinds) {
    const figure = lab.page.locator(`${id("metrics")} figure`, { hasText: `Latency of ${kind}` });
    if ((await figure.count()) === 0) continue;
    const spans = pairs
      .filter(([sent]) => sent.name === kind)
      .map(([sent, end]) => end.t - sent.t)
      .sort((a, b) => a - b);
    const p50 = spans[Math.ceil(spans.length / 2) - 1];
    const label = await figure.first().locator("svg.plot").getAttribute("aria-label");
    await holds(`the median latency of ${kind} matches the trace`, async () => {
      const [, number, unit] = /p50 ([\d.]+) (µs|ms|s)/.exec(label) ?? [];
      const value = Number(number) * { s: 1, ms: 1e-3, µs: 1e-6 }[unit];
      console.log(`        ${value} s in the plot, ${p50} s in the trace`);
      return near(value * 1e4, p50 * 1e4, 0.02);
    });
    return;
  }
  await holds("a latency histogram is shown", async () => false, 0);
}

async function files(lab) {
  const svg = (await file(lab, "svg-messages")).toString("utf8");
  await holds("the SVG file is self-contained", () =>
    lab.page.evaluate((text) => {
      const doc = new DOMParser().parseFromString(text, "image/svg+xml");
      const paths = [...doc.querySelectorAll("path")].filter(
        (p) => p.getAttribute("d")?.length > 20,
      );
      return !doc.querySelector("parsererror") && paths.length > 0 && !text.includes("var(--");
    }, svg),
  );
  const png = await file(lab, "png-messages");
  await holds("the PNG file is valid and twice as wide", async () => {
    const width = Number(/width="(\d+)"/.exec(svg)?.[1]);
    return png.subarray(1, 4).toString() === "PNG" && png.readUInt32BE(16) === 2 * width;
  });
}

async function cursor(lab, run) {
  await lab.load(`#/run/${run.id}/metrics?t=${run.virtual_seconds / 2}`);
  await holds("the time plots draw the cursor from the URL", async () => {
    const lines = await lab.page.locator(".plot-cursor").count();
    return lines > 0;
  });
  await lab.picture("metrics");
  await lab.darkPicture("metrics");
}

async function tests(lab) {
  const { page } = lab;
  const values = { peers: 20, messages: "20 if peerid == 1 else 1" };
  const run = await simulate(lab, "flood", values, 7);
  await page.goto(`${lab.origin}/#/run/${run.id}/metrics`);
  await holds("the metrics view opens", () => lab.seen("metrics"));
  for (const part of [rates, latencies, files]) await part(lab, run.trace);
  await cursor(lab, run);
}

await finish(() => visit(tests));

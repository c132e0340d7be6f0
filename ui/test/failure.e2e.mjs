// Checks how the page lists and marks a property violation, against run.json and the trace.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { simulate } from "./oracle.mjs";
import { addressSettled, cursorOf, seekTo, setDetails } from "./runs.mjs";
import { runs } from "./sandbox.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** The diagram's left gutter, right margin and axis height, in pixels. */
const [GUTTER, MARGIN, AXIS] = [64, 14, 22];
/** The label of the violated property, `everyone_has_all`. */
const LABEL = "eventual_delivery";

async function open(lab, run, view) {
  await lab.page.evaluate((hash) => {
    location.hash = hash;
  }, `#/run/${run.id}/${view}`);
  await lab.page.waitForSelector(id("cursor"));
}

/** The header reports the outcome, and every violation is listed. */
async function listed(lab, run, violations) {
  const { page } = lab;
  await open(lab, run, "graph");
  await holds("the run ends with a violation", async () => {
    return (await lab.attribute("run-outcome", "outcome")) === "violated";
  });
  await holds(
    `all ${violations.length} violations are listed with their property and cause`,
    async () => {
      const items = await page.locator(`${id("violations")} li`).allInnerTexts();
      const shows = (item, of) => item.includes(LABEL) && item.includes(of.text);
      return (
        items.length === violations.length && violations.every((of, i) => shows(items[i] ?? "", of))
      );
    },
  );
  await lab.picture("violated-list");
  await seekTo(page, 0.3);
  await holds("the cursor seeks to an earlier time", async () => (await cursorOf(page)).t < 30);
  await page
    .locator(`${id("violations")} button`)
    .first()
    .click();
  await holds("a click on a violation seeks to its time", async () => {
    const { t } = await cursorOf(page);
    return Math.abs(t - violations[0].at_s) < 1e-6;
  });
}

async function marked(lab, run, violations, events) {
  const { page } = lab;
  const marks = page.locator(id("mark-violated"));
  await holds("the timeline has a mark for the violation", async () => {
    const counts = await marks.evaluateAll((all) => all.map((at) => Number(at.dataset.count)));
    return counts.reduce((sum, count) => sum + count, 0) === events.length;
  });
  await holds("the mark is at the violation's time", async () => {
    const t = Number(await marks.first().getAttribute("data-t"));
    return Math.abs(t - violations[0].at_s) < 1e-9;
  });
  await holds("the mark's label describes the violation", async () => {
    const name = await marks.first().getAttribute("aria-label");
    return name.includes(`property "${LABEL}" violated`) && name.includes(violations[0].text);
  });
  await seekTo(page, 0.5);
  await marks.first().click();
  await holds("a click on the mark seeks to the violating event", async () => {
    return (await lab.attribute("cursor-event", "event")) === events[0].id;
  });
  await holds("the violating event is the last of the run", async () => {
    const { n, of } = await cursorOf(page);
    return n === run.trace.length && of === n;
  });
  await lab.picture("violated-mark");
}

async function flagged(lab, run, events) {
  const { page } = lab;
  const faults = run.trace.filter((e) => e.kind === "fault");
  await addressSettled(page);
  await open(lab, run, "spacetime");
  await setDetails(page, { event: null, t: null });
  await page.waitForSelector(
    `${id("spacetime-stage")}[aria-busy="false"] [data-rows]:not([data-rows=""])`,
  );
  await holds("the diagram has a flag for each fault and violation", async () => {
    return (await lab.number("spacetime", "flags")) === faults.length + events.length;
  });
  const box = await page.locator(id("spacetime")).boundingBox();
  const [from, to] = [await lab.number("spacetime", "from"), await lab.number("spacetime", "to")];
  const x = box.x + GUTTER + ((events[0].t - from) / (to - from)) * (box.width - GUTTER - MARGIN);
  const y = box.y + AXIS + 8;
  await holds("the flag's tooltip describes the violation", async () => {
    await page.mouse.move(x - 30, y + 60);
    await page.mouse.move(x, y);
    const tip = (await lab.text("spacetime-tip")) ?? "";
    return tip.includes(`property "${LABEL}" violated`) && tip.includes(events[0].text);
  });
  await lab.picture("violated-flag");
  await page.mouse.click(x, y);
  await holds("a click on the flag opens the event", async () => {
    return (await lab.attribute("event", "event")) === events[0].id;
  });
  await holds(
    "the event is shown as a violation",
    async () => (await lab.attribute("event", "kind")) === "violated",
  );
  await lab.picture("violated-event");
}

async function main() {
  await visit(async (lab) => {
    const run = await simulate(lab, "flood-faults", { anti_entropy: false }, 2);
    const file = JSON.parse(readFileSync(join(runs, run.name, "run.json"), "utf8"));
    const events = run.trace.filter((e) => e.kind === "violated");
    await holds("run.json and the trace report the same violations", async () => {
      const reported = file.violations.map((of) => `${of.property} ${of.at_s} ${of.text}`);
      const traced = events.map((e) => `${e.name} ${e.t} ${e.text}`);
      return reported.length > 0 && String(reported) === String(traced);
    });
    await listed(lab, run, file.violations);
    await marked(lab, run, file.violations, events);
    await flagged(lab, run, events);
  });
}

await finish(main);

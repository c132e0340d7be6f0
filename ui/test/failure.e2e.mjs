// Checks how the page lists, marks and explains a failure, against run.json and the trace.

import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { simulate } from "./oracle.mjs";
import {
  addressSettled,
  cursorOf,
  openRun,
  post,
  runInAddress,
  seekTo,
  setDetails,
} from "./runs.mjs";
import { bin, experiments, runs, sandbox } from "./sandbox.mjs";
import { boxOf, finish, holds, id, WAIT_MS } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** The diagram's left gutter, right margin and axis height, in pixels. */
const [GUTTER, MARGIN, AXIS] = [64, 14, 22];
/** The violated property. */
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

/** Returns the text of the failure view's matching elements that are visible without scrolling. */
function onScreen(lab, selector) {
  return lab.page.locator(`${id("failure")} ${selector}`).evaluateAll((all) => {
    const isVisible = (element) => {
      const { right, bottom, height } = [...element.getClientRects()].at(-1);
      return element.contains(
        document.elementFromPoint(right - 3, bottom - Math.min(3, height / 2)),
      );
    };
    return all.filter(isVisible).map((element) => element.textContent);
  });
}

/** Downloads the failure report, and runs its replay command in a new folder. */
async function shared(lab, what) {
  const folder = mkdtempSync(join(sandbox, "colleague-"));
  addElection(join(folder, "experiments"));
  const [download] = await Promise.all([
    lab.page.waitForEvent("download"),
    lab.click("download-report"),
  ]);
  const report = join(folder, download.suggestedFilename());
  await download.saveAs(report);
  const { digest } = await openRun(lab.page);
  const steps = () => lab.page.locator(".steps li").allTextContents();
  const shown = await steps();
  await addressSettled(lab.page);
  await lab.page.goto(`file://${report}`);
  await holds(`the report of ${what} has the page's steps`, async () => {
    return shown.length > 0 && String(await steps()) === String(shown);
  });
  const [, ...args] = (await lab.page.textContent(".commands")).split("#")[0].trim().split(" ");
  const { stdout } = await promisify(execFile)(bin, args, { cwd: folder });
  await holds(
    `the report's command repeats ${what} elsewhere`,
    async () => stdout.includes(digest),
    0,
  );
}

/** The tour's Next button alone finds a bug, and reaches the last step. */
async function tour(lab) {
  await lab.click("tour-next");
  await lab.picture("tour-search");
  await lab.page.waitForSelector(id("failure"), { timeout: 3 * WAIT_MS });
  for (const title of [/Read the failure/, /Inspect a peer/, /Rewind/]) {
    await holds(`the tour reaches "${title.source}"`, () => lab.is("tour", title));
    await lab.picture(`tour-step-${await lab.number("tour", "step")}`);
    await lab.click("tour-next");
  }
  await holds("the tour ends at the faults of a peer", async () => {
    return (await lab.is("tour", /Inject a fault/)) && lab.seen("breaking");
  });
  await lab.click("tour-end");
  await lab.click("view-failure");
}

async function stressed(lab) {
  const { page } = lab;
  const event = await page.locator(".quote").last().getAttribute("data-event");
  await holds("the truncating message is selected, stressed and labelled", async () => {
    return page.isVisible(`.decisive[aria-current][data-event="${event}"] text`);
  });
  await holds("the curve jumps at the time of the cause", async () => {
    const time = await page.textContent(".curve .jump text");
    return (await page.textContent(".turning-point")).includes(time);
  });
}

/** Returns the colour of each term among these log entries. */
async function termColors(page, selector) {
  await page.waitForSelector(selector);
  const read = (cells) =>
    cells.map((cell) => [cell.textContent, getComputedStyle(cell).getPropertyValue("--color")]);
  return new Map(await page.locator(selector).evaluateAll(read));
}

async function sameInEveryView(lab) {
  const { page } = lab;
  const inFailure = await termColors(page, ".log-grid :is(.committed, .uncommitted)");
  await lab.click("view-graph");
  await holds("a term has one colour, which is its own", async () => {
    const inGraph = await termColors(page, ".log-entry");
    const areDistinct = inFailure.size > 1 && new Set(inFailure.values()).size === inFailure.size;
    return areDistinct && [...inFailure].every(([term, color]) => inGraph.get(term) === color);
  });
  await holds("a run with states has a States tab", () => lab.seen("view-states"));
  await lab.click("view-spacetime");
  await holds("space-time has the peers in the same order", async () => {
    return (await lab.attribute("spacetime", "rows")) === "1,2,3";
  });
  await lab.picture("failure-spacetime");
}

async function onPhone(lab) {
  const { page } = lab;
  const desktop = page.viewportSize();
  const width = 390;
  const fits = async (selector) => {
    const boxes = await Promise.all((await page.locator(selector).all()).map(boxOf));
    return boxes.length > 0 && boxes.every((box) => box.x >= 0 && box.x + box.width <= width);
  };
  await page.setViewportSize({ width, height: 844 });
  await lab.click("view-graph");
  await holds("at 390 px, the graph's toolbar fits", () => fits(".graph-tools button"));
  await lab.picture("phone-graph");
  await lab.click("view-failure");
  await page.waitForSelector(id("failure"));
  await holds("at 390 px, the Failure page does not scroll sideways", () =>
    page
      .locator(`html, ${id("failure")}`)
      .evaluateAll((all) => all.every((it) => it.scrollWidth <= it.clientWidth)),
  );
  await holds("at 390 px, the title and Help are visible", async () => {
    const title = await boxOf(page.locator(".run-title strong"));
    return title.width > width / 3 && fits('.run-title, .header [aria-label="Help"]');
  });
  await holds("at 390 px, the diagram shows the cause and the peers, legibly", async () => {
    const label = await boxOf(page.locator(".decisive[aria-current] text"));
    return label.height >= 10 && fits(".decisive[aria-current] text, .row-label");
  });
  await lab.picture("phone-failure");
  await page.setViewportSize(desktop);
}

/** Raft's `always-truncates` bug loses a committed entry on a delayed AppendEntries. */
async function truncation(lab) {
  const { page } = lab;
  await tour(lab);
  for (const part of [stressed, sameInEveryView, onPhone]) await part(lab);
  const [{ text }] = (await openRun(page)).violations;
  const [, peer, entry] = /peer (\d+) is leader .* without entry (\d+)/.exec(text);
  const event = await page.locator(".quote").last().getAttribute("data-event");
  const row = `.truncation[data-event="${event}"]`;
  await holds("one click shows the truncation of the missing entry", async () => {
    return (await onScreen(lab, `${row} [data-index="${entry}"]`)).length === 1;
  });
  await holds("the logs include the violating step, which waits for the disk", async () => {
    return (await page.textContent(".log-grid")).includes(`peer ${peer}leader`);
  });
  await holds("the whole message that truncated it is on the screen", async () => {
    return /AppendEntries \{[^…]*\}\)$/.test(
      await onScreen(lab, `.quote[data-event="${event}"] code`),
    );
  });
  await page.click(row);
  await holds("a click on the truncation opens its delivery", async () => {
    return (
      (await lab.attribute("event", "event")) === event &&
      (await lab.attribute("event", "kind")) === "delivered"
    );
  });
  await lab.picture("failure-raft");
  await lab.darkPicture("failure-raft");
  await page.press(`.quote[data-event="${event}"] a`, "Enter");
  await holds("a step's number scrolls to the step", async () => {
    return (await onScreen(lab, ".steps [aria-current] code")).length === 1;
  });
  await lab.picture("failure-steps");
  await shared(lab, "a shrunk run");
  await lab.picture("failure-report");
}

function addElection(folder) {
  cpSync(new URL("election", import.meta.url), folder, { recursive: true });
}

async function election(lab) {
  addElection(experiments);
  await lab.load("#/experiment/election");
  await lab.run();
  await holds("both leaders are on the screen", async () => {
    return String(await onScreen(lab, ".overview h3 b")) === "leader,follower,leader";
  });
  await holds("both votes are on the screen, with their notes as text", async () => {
    const shown = await onScreen(lab, '.overview [data-peer="2"] .effect');
    return [1, 3].every((peer) => shown.includes(`note: votes for <peer ${peer}>`));
  });
  await holds("the protocol's matrix is on the screen", async () => {
    return (await onScreen(lab, 'h3:text-is("Ballots") + div td:text-is("granted")')).length === 2;
  });
  await holds("the final states are side by side", async () => {
    const cells = lab.page.locator('.final-states tr:has(th:text-is("votes")) td');
    return String(await cells.allTextContents()) === "2,0,2";
  });
  await lab.picture("failure-election");
  await lab.darkPicture("failure-election");
  await shared(lab, "a Python protocol");
}

/** Checks that a traceback is shown when a manual request makes the election protocol raise. */
async function traceback(lab) {
  await lab.load("#/experiment/election");
  await lab.fill("param-timeout", "3000");
  await lab.page.selectOption(id("speed"), "1");
  await lab.run();
  const fault = { request: { peers: { numbers: [2] }, text: "resign" } };
  const { error } = await post(lab.page, `runs/${runInAddress(lab.page)}/faults`, { fault });
  if (error) throw new Error(error.message);
  await holds("a traceback keeps its lines", async () => {
    return /in on_request\n +raise ValueError/.test(await lab.page.innerText(".cause"));
  });
  await holds("the steps include the manual request", async () => {
    return /peer 2 .*resign/.test(await lab.page.textContent(".steps"));
  });
  await lab.picture("failure-traceback");
  await shared(lab, "a run with a manual fault");
}

async function timeLimit(lab) {
  const run = await simulate(lab, "election", { timeout: 4000 }, 1);
  await open(lab, run, "failure");
  await holds("a time limit is explained", () => lab.is("failure", /time limit.*peer 1 starts/s));
  await lab.picture("failure-time-limit");
}

async function fallback(lab, run) {
  writeFileSync(join(runs, run.name, "explanation.json"), "{");
  await open(lab, run, "failure");
  await holds("without a readable explanation, the steps come from the trace", async () => {
    return (await lab.page.locator(".failure ol:not(.steps) li").count()) > 0;
  });
}

async function main() {
  await visit(
    async (lab) => {
      for (const part of [truncation, election, traceback]) await part(lab);
      await lab.load("#/");
      await timeLimit(lab);
      const run = await simulate(lab, "flood-faults", { anti_entropy: false, peers: 6 }, 2);
      const file = JSON.parse(readFileSync(join(runs, run.name, "run.json"), "utf8"));
      const events = run.trace.filter((e) => e.kind === "violated");
      await holds("run.json and the trace report the same violations", async () => {
        const reported = file.violations.map((of) => `${of.property} ${of.at_s} ${of.text}`);
        const traced = events.map((e) => `${e.name} ${e.t} ${e.text}`);
        return reported.length > 0 && String(reported) === String(traced);
      });
      await fallback(lab, run);
      await listed(lab, run, file.violations);
      await marked(lab, run, file.violations, events);
      await flagged(lab, run, events);
    },
    { tour: true },
  );
}

await finish(main);

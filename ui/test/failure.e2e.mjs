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
import { finish, holds, id, WAIT_MS } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** The diagram's left gutter, right margin and axis height, in pixels. */
const [GUTTER, MARGIN, AXIS] = [64, 14, 22];
/** The label under which the violated property `everyone_has_all` is displayed. */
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

/** Raft's `always-truncates` bug loses a committed entry on a delayed AppendEntries. */
async function truncation(lab) {
  const { page } = lab;
  await lab.click("find-a-bug");
  await page.waitForSelector(id("failure"), { timeout: 3 * WAIT_MS });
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
  await visit(async (lab) => {
    for (const part of [truncation, election, traceback]) await part(lab);
    await lab.load("#/");
    await timeLimit(lab);
    const run = await simulate(lab, "flood-faults", { anti_entropy: false }, 2);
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
  });
}

await finish(main);

// Checks the views of jobs: searches, sweeps, and the way from a failure to its fix.

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { ask, openRun, post } from "./runs.mjs";
import { bin, sandbox } from "./sandbox.mjs";
import { finish, flush, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** Runs the command line and parses its JSON output, whatever its exit code. */
const command = (args) =>
  new Promise((done) => {
    const options = { maxBuffer: 1 << 26, cwd: sandbox };
    execFile(bin, [...args, "--json"], options, (_, text) => done(JSON.parse(text)));
  });

const hasEnded = (lab) => async () => (await lab.attribute("job", "state")) === "ended";

/** One click leads from a search to the explanation of its shrunk failure. */
async function explained(lab) {
  const { page } = lab;
  await lab.load("#/experiment/raft");
  await page.selectOption(id("param-bug"), "always-truncates");
  await page.click(`${id("explore-open")}:not([disabled])`);
  await holds("the dialog shows the values that differ from the form's", () =>
    lab.is("search-values", /peers 3.* instead of 5/),
  );
  await lab.picture("explore-dialog");
  await lab.click("explore-start");
  await holds("the search ends", hasEnded(lab));
  const { failure } = await command(["explore", "raft", "--bug", "always-truncates"]);
  await holds("it shows the terminal's screen", async () => {
    return (await lab.text("job-lines")) === failure.screen.join("\n");
  });
  await lab.picture("explore-bug");
  await lab.darkPicture("explore-bug");
  await lab.click("open-found");
  await page.waitForSelector(id("failure"));
  const [{ property, text }] = (await openRun(page)).violations;
  await holds("the failure names the property and its cause", async () => {
    const shown = await lab.text("failure");
    return shown.includes(property) && shown.includes(text);
  });
  await holds(
    "the cause is the message that truncates the log, by its name in the diagram",
    async () => {
      const [, message] = /Cause: at [\d.]+ s, peer \d gets (\w+) .*\[0 1.*→ \[0\]/.exec(
        await lab.text("failure"),
      );
      return (
        await page
          .locator(`${id("failure")} svg`)
          .first()
          .textContent()
      ).includes(message);
    },
  );
  await holds("the event that causes the failure is selected", async () => {
    return (await lab.attribute("event", "event")) === (await lab.attribute("failure", "event"));
  });
  await holds("the failure view draws a subset of the messages", async () => {
    const drawn = await page.locator(`${id("failure")} .message`).count();
    return drawn > 0 && drawn < (await lab.number("messages-sent", "value"));
  });
  await holds("the side panel shows the saved experiment", async () => {
    return (await page.inputValue(id("experiment"))).startsWith("raft-seed-");
  });
  await lab.picture("failure");
  await lab.darkPicture("failure");
}

async function verified(lab) {
  await holds("a saved failure offers no parameter that its plan has replaced", async () => {
    return (await lab.seen("param-bug")) && !(await lab.seen("param-crashes"));
  });
  await lab.click("verify");
  await holds("without a fix, it is not verified", async () => {
    return (await lab.attribute("job", "verdict")) === "failed";
  });
  await lab.page.selectOption(id("param-bug"), "none");
  await lab.click("verify");
  await holds(
    "with the fix, it is",
    async () => (await lab.attribute("job", "verdict")) === "passed",
  );
  await lab.picture("verified");
}

async function options(lab) {
  const { page } = lab;
  await lab.load("#/experiment/raft");
  await page.click(`${id("explore-open")}:not([disabled])`);
  await lab.fill("explore-budget", "soon");
  await lab.click("explore-start");
  await holds("an invalid time budget is reported", () => lab.is("job-error", /such as 30s/));
  await lab.fill("explore-budget", "10m");
  await lab.click("search-value-peers");
  await lab.click("explore-start");
  await holds("a search can keep a default of the form", () =>
    lab.is("job-options", /^peers = 5 · time budget = 600 s$/),
  );
  await holds("its progress is shown", () => lab.is("job-progress", /\d seeds? tried/));
  await lab.picture("explore-running");
  await lab.click("job-stop");
  await holds("a stopped search says so, and claims no pass", async () => {
    return (await lab.seen("job-stopped")) && (await lab.attribute("job", "verdict")) === null;
  });
  await lab.picture("explore-stopped");
}

async function stoppedWhileShrinking(lab) {
  const values = { peers: 150, anti_entropy: false, loss: 0.3 };
  const { job } = await post(lab.page, "explore", { experiment: "flood-faults", values });
  await lab.load(`#/explore/${job}`);
  await holds("a large failure is being shrunk", () => lab.is("job-progress", /shrink/));
  await lab.click("job-stop");
  await holds("stopping keeps the failure, marked as not shrunk", async () => {
    return (await lab.is("found", /not fully shrunk/)) && lab.is("job-lines", /^FAILED/);
  });
  await lab.click("open-found");
  await holds("its run shows the violation", () => lab.is("failure", /eventual_delivery/));
}

async function findsBug(lab) {
  const { page } = lab;
  await holds("the landing page says what Rumormill does, and how to start a protocol", () =>
    lab.is("welcome", /Find bugs.*rumormill new/),
  );
  await lab.picture("landing");
  await lab.darkPicture("landing");
  await lab.click("find-a-bug");
  await holds("one click finds a bug in Raft and opens it", () => lab.seen("failure"));
  await page.goBack();
  await page.waitForSelector(id("found"));
  await flush(page, 100);
  await holds("going back stays on the search", () => lab.seen("open-found"), 0);
  await lab.choose("raft");
  await holds("the bug does not get into Raft's form", async () => {
    return (await page.inputValue(id("param-bug"))) === "none";
  });
}

async function withoutRaft(lab) {
  // The list is fetched once, since a fetch in the route would fail if the browser closes meanwhile.
  const { body } = await ask(lab.page, "experiments");
  const json = { experiments: body.experiments.filter((of) => of.name !== "raft") };
  await lab.page.route("**/api/experiments", (route) => route.fulfill({ json }));
  await lab.load("#/");
  await lab.page.waitForSelector(id("experiment-flood"));
  await holds("a lab without Raft does not offer it", async () => !(await lab.seen("find-a-bug")));
}

async function downloaded(lab, name) {
  const download = lab.page.waitForEvent("download");
  await lab.click(name);
  return readFile(await (await download).path(), "utf8");
}

async function sweep(lab) {
  const { page } = lab;
  await lab.load("#/experiment/flood");
  await page.click("details.more summary");
  await lab.fill("time_limit_s", "20");
  await page.click(`${id("sweep-open")}:not([disabled])`);
  await page.selectOption(id("sweep-parameter"), "loss");
  await lab.fill("sweep-points", "0, 0.1, 0.99");
  await lab.fill("sweep-seeds", "1..3");
  await lab.click("sweep-start");
  await holds("the sweep ends", hasEnded(lab));
  await page.selectOption(id("sweep-measure"), "messages_sent");
  const args = [
    "run",
    "flood",
    "--sweep",
    "loss=0,0.1,0.99",
    "--seeds",
    "1..3",
    "--time-limit",
    "20s",
  ];
  for (const { value, measures } of (await command(args)).points)
    await holds(`the mean for a loss of ${value} is the terminal's`, async () => {
      const cell = page.locator(`${id("sweep-table")} [data-point="${value}"] td`).first();
      return Number(await cell.getAttribute("data-value")) === measures.messages_sent.mean;
    });
  await holds("unfinished runs are in the table, the plot and both CSV files", async () => {
    const shown = [await lab.text("sweep-table"), await lab.text("plot-sweep")];
    shown.push(await downloaded(lab, "csv-sweep"));
    const runs = await downloaded(lab, "sweep-csv");
    return (
      shown.every((text) => text.includes("3 at the time limit")) &&
      runs.includes("0.99,3,time-limit")
    );
  });
  await holds("an exported plot has its title and legend", async () => {
    const svg = await downloaded(lab, "svg-sweep");
    return /<text[^>]*>messages sent by loss</.test(svg) && /<text[^>]*>mean over seeds</.test(svg);
  });
  await lab.picture("sweep");
  await lab.darkPicture("sweep");
  await page
    .locator(`${id("sweep-table")} [data-point="0.99"] button`)
    .first()
    .click();
  await holds("an unfinished run opens from its row", async () => {
    return (await lab.attribute("run-outcome", "outcome")) === "time-limit";
  });
}

async function tests(lab) {
  const searches = [findsBug, explained, verified, options, stoppedWhileShrinking];
  for (const part of [...searches, sweep, withoutRaft]) await part(lab);
}

await finish(() => visit(tests));

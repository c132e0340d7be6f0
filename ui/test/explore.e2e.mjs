// Checks seed exploration, shrinking and sweeps against the same runs on the command line.

import { execFile } from "node:child_process";
import { openRun, post } from "./runs.mjs";
import { bin, full } from "./sandbox.mjs";
import { finish, flush, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** Runs the command line and parses its JSON output, whatever its exit code. */
const command = (args) =>
  new Promise((done) => {
    execFile(bin, args, { maxBuffer: 1 << 26 }, (_, text) => done(JSON.parse(text)));
  });

async function wall(lab) {
  const values = { peers: 12, degree: 4, anti_entropy: false, loss: 0.3 };
  const order = { experiment: "flood", values, seeds: [1, 40] };
  const { job, error } = await post(lab.page, "explore", order);
  if (!job) throw new Error(error?.message ?? "the exploration did not start");
  await lab.page.goto(`${lab.origin}/#/explore/${job}`);
  await holds("all seeds run", async () => (await lab.attribute("explore", "state")) === "ended");
  const outcomes = await lab.attribute("wall", "outcomes");
  await holds("each seed has an outcome", async () => /^[ctvf]{40}$/.test(outcomes));
  const first = outcomes.search(/[tvf]/) + 1;
  await holds("the first failing seed is highlighted", async () => {
    return first > 0 && (await lab.number("first-failing", "seed")) === first;
  });
  const set = Object.entries(values).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
  const letters = { completed: "c", "time-limit": "t", violated: "v", failed: "f" };
  for (const seed of new Set([first, ...(full ? [2, 11, 23, 40] : [40])])) {
    const args = ["run", "flood", ...set, `--seed=${seed}`, "--check=all", "--no-record", "--json"];
    const { outcome } = await command(args);
    await holds(`seed ${seed} has the same outcome in the CLI: ${outcome}`, async () => {
      return outcomes[seed - 1] === letters[outcome];
    });
  }
  await lab.picture("explore");
}

async function shrunk(lab) {
  await holds("the failure is shrunk to fewer peers", async () => {
    const peers = lab.page.locator(`${id("shrink")} [data-pair="peers"]`);
    const [, before, now] = /(\d+)\D+(\d+)/.exec(await peers.textContent()) ?? [];
    console.log(`        peers ${before} to ${now}`);
    return Number(now) < Number(before);
  });
  await lab.click("open-found");
  await holds("the shrunk run opens", () => lab.is("run-outcome", /./));
  await lab.picture("explore-found");
}

/** One click leads from an exploration to the explanation of its shrunk failure. */
async function explained(lab) {
  const { page } = lab;
  await lab.load("#/experiment/raft");
  await page.selectOption(id("param-bug"), "always-truncates");
  await page.click(`${id("explore-open")}:not([disabled])`);
  await lab.fill("explore-seeds", "1..40");
  await holds("the dialog shows the values that differ from the form's", () =>
    lab.is("search-values", /peers 3 instead of 5/),
  );
  await lab.picture("explore-dialog");
  await lab.click("explore-start");
  await holds("the form shows the values that the search uses", async () => {
    return (await page.inputValue(id("param-peers"))) === "3";
  });
  await holds("an exploration shows its parameters, including the nemesis", () =>
    lab.is("explore-parameters", /bug = always-truncates.*nemesis = 3s/),
  );
  await holds("the exploration lists the checked properties", () =>
    lab.is("coverage", /checked\w+.*faults applied\d/),
  );
  await lab.picture("explore-bug");
  await lab.click("open-found");
  await page.waitForSelector(id("failure"));
  const [{ property, text }] = (await openRun(page)).violations;
  await holds("the failure names the property and its cause", async () => {
    const shown = await lab.text("failure");
    return shown.includes(property) && shown.includes(text);
  });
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

async function formValues(lab) {
  const { page } = lab;
  await page.route("**/api/explore/*", async (route) => {
    const job = await (await route.fetch()).json();
    await route.fulfill({ json: { ...job, shrink: { tries: 1, faults: [2, 3], peers: [5, 3] } } });
  });
  await lab.load("#/experiment/raft");
  await page.click(`${id("explore-open")}:not([disabled])`);
  await lab.fill("explore-seeds", "1..1");
  await lab.fill("explore-limit", "90");
  await lab.click("search-value-peers");
  await lab.click("explore-start");
  await holds("a search can keep a default of the form", () =>
    lab.is("explore-parameters", /nemesis = 3s · peers = 5.*time limit = 90 s/),
  );
  await holds("only a size that shrank has an arrow", () =>
    lab.is("shrink", /^faults 3peers 5 → 3/),
  );
  await page.unrouteAll({ behavior: "wait" });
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
  await holds("going back stays on the exploration", () => lab.seen("open-found"), 0);
}

async function withoutRaft(lab) {
  await lab.page.route("**/api/experiments", async (route) => {
    const { experiments } = await (await route.fetch()).json();
    await route.fulfill({ json: { experiments: experiments.filter((of) => of.name !== "raft") } });
  });
  await lab.load("#/");
  await lab.page.waitForSelector(id("experiment-flood"));
  await holds("a lab without Raft does not offer it", async () => !(await lab.seen("find-a-bug")));
}

async function sweep(lab) {
  const points = full ? [5, 20, 80] : [5, 20];
  const order = {
    experiment: "flood",
    values: {},
    parameter: "peers",
    points,
    seeds: [1, 4],
    as: "sim",
  };
  const { job, error } = await post(lab.page, "sweeps", order);
  if (!job) throw new Error(error?.message ?? "the sweep did not start");
  await lab.page.goto(`${lab.origin}/#/sweep/${job}`);
  await holds("the sweep ends", async () => (await lab.attribute("sweep", "state")) === "ended");
  await lab.page.selectOption(id("sweep-measure"), "messages_sent");
  for (const peers of points) {
    const sent = [];
    for (const seed of [1, 2, 3, 4]) {
      const args = ["run", "flood", "--peers", String(peers), "--seed", String(seed)];
      const run = await command([...args, "--no-record", "--json"]);
      sent.push(run.messages.sent);
    }
    const mean = sent.reduce((a, b) => a + b, 0) / sent.length;
    await holds(
      `the mean for ${peers} peers matches the same runs on the command line`,
      async () => {
        const row = lab.page.locator(`${id("sweep-table")} [data-point="${peers}"] td`).first();
        return Math.abs(Number(await row.getAttribute("data-value")) - mean) < 1e-6;
      },
    );
  }
  await lab.picture("sweep");
  await lab.darkPicture("sweep");
}

async function tests(lab) {
  for (const part of [findsBug, wall, shrunk, explained, formValues, sweep, withoutRaft])
    await part(lab);
}

await finish(() => visit(tests));

// Joins the thermostat example's statechart network, and checks the states and messages that the lab shows.

import { spawn } from "node:child_process";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { ask, openRun } from "./runs.mjs";
import { bin, deadServer } from "./sandbox.mjs";
import { finish, flush, holds, id } from "./steps.mjs";
import { BAD_REQUEST, visit } from "./visit.mjs";

/** The thermostat example. It prints its key and address, then each state that it enters. */
class Thermostat {
  states = [];

  async up() {
    const program = join(dirname(bin), "examples", "thermostat");
    this.process = spawn(program, { stdio: ["ignore", "pipe", "ignore"] });
    this.ended = new Promise((done) => this.process.on("close", done));
    const lines = createInterface({ input: this.process.stdout });
    await new Promise((done, fail) => {
      this.process.on("error", fail);
      lines.on("line", (line) => {
        const match = /--key (\S+) --join (\S+)/.exec(line);
        if (match) [, this.key, this.place] = match;
        else this.states.push(line);
        done();
      });
    });
  }

  async stop() {
    this.process.kill("SIGINT");
    await this.ended;
  }
}

async function joinNetwork(lab, { place, key }) {
  await lab.load("#/");
  await lab.click("join-network");
  await lab.fill("join-place", place);
  await lab.fill("join-key", key);
  await lab.click("join-start");
}

async function invalidJoin(lab, thermostat) {
  await joinNetwork(lab, { place: "nowhere", key: thermostat.key });
  await holds("an invalid address is reported", () =>
    lab.is("join-error", /amqp:\/\/.*KEY@HOST:PORT/),
  );
  await lab.fill("join-place", thermostat.place);
  await lab.fill("join-key", "sesame");
  await lab.click("join-start");
  await holds("the invalid-key error suggests running rumormill keygen", () =>
    lab.is("join-error", /44 letters.*rumormill keygen/),
  );
  await lab.picture("charts-join");
  await lab.page.keyboard.press("Escape");
}

/** Checks that each chart is fully drawn and highlights the state that the program reports. */
async function activeStates(lab, thermostat) {
  await joinNetwork(lab, thermostat);
  await holds("both charts are drawn, with their nested states", async () => {
    for (const state of ["house", "idle", "heating", "room", "cooling", "warming"])
      if (!(await lab.seen(`state-${state}`))) return false;
    return true;
  });
  for (const state of ["heating", "idle"])
    await holds(`the chart highlights ${state} when the thermostat is in it`, async () => {
      const lit = await lab.attribute(`state-${state}`, "active");
      return lit === "true" && thermostat.states.at(-1) === state;
    });
  await holds("both rooms are counted in their parent state", async () => {
    return (await lab.number("state-room", "count")) === 2;
  });
  thermostat.seenAt = await lab.number("cursor", "t");
  await lab.picture("charts-states");
}

async function messagesAndLog(lab, thermostat) {
  const { page } = lab;
  await lab.click("view-graph");
  await holds("peers are labelled with their charts' names", async () => {
    const { labels } = await page.evaluate(() => ({ labels: document.body.textContent }));
    return ["thermostat", "kitchen", "study"].every((name) => labels.includes(name));
  });
  await lab.picture("charts-graph");
  const run = await openRun(page);
  await holds("the diagram has the thermostat's HEAT messages", async () => {
    const { body } = await ask(
      page,
      `runs/${run.id}/spacetime?width=800&rows=10&fold=0&limit=5000`,
    );
    return body.messages.some((row) => row[6] === "HEAT") && body.messages.some((row) => row[1]);
  });
  await lab.click("view-spacetime");
  await page.waitForSelector(`${id("spacetime")}[data-rows]:not([data-rows=""])`);
  await lab.picture("charts-spacetime");
  await lab.click("view-log");
  await lab.fill("log-filter", "e->HEAT()");
  await holds("the log has the trace lines", async () => {
    const lines = await page.locator(".log-text").allTextContents();
    return lines.some((line) => line.includes("e->HEAT() cooling->warming"));
  });
  await lab.fill("log-filter", "HEAT:cooling");
  await holds("the log has the spy lines", async () => {
    const lines = await page.locator(".log-text").allTextContents();
    return lines.some((line) => line.startsWith("spy"));
  });
  await lab.fill("log-filter", "");
  await lab.picture("charts-log");
  const file = await readFile(join(run.folder, "run.json"), "utf8");
  await holds("the run's metadata omits the key", async () => {
    const recorded = JSON.stringify([run, file]);
    return recorded.includes(thermostat.place) && !recorded.includes(thermostat.key);
  });
}

/** Checks that the run continues after the charts exit, and can be played back once stopped. */
async function stoppedCharts(lab, thermostat) {
  await thermostat.stop();
  const { page } = lab;
  await lab.click("view-states");
  await holds("stopped charts have no active state", async () => {
    return (await lab.number("state-house", "count")) === 0;
  });
  await holds("the page reports that it is reconnecting", () =>
    lab.is("network-trouble", /trying again/),
  );
  await lab.click("stop");
  await holds("the Stop button ends the run", async () => {
    return (await lab.attribute("run-outcome", "outcome")) === "stopped";
  });
  const { name } = await openRun(page);
  await page.evaluate((hash) => {
    location.hash = hash;
  }, `#/run/${name}/states?t=${thermostat.seenAt}`);
  await holds("the recording shows the charts at an earlier time", async () => {
    return (await lab.number("state-house", "count")) === 1;
  });
}

/** A wrong key and an unreachable broker are reported. */
async function connectionErrors(lab, thermostat) {
  const other = thermostat.key.replace(/^./, (letter) => (letter === "A" ? "B" : "A"));
  await joinNetwork(lab, { place: thermostat.place, key: other });
  await holds("a wrong key is reported", () => lab.is("no-states", /another key/));
  const { id: run } = await openRun(lab.page);
  // Wait for more messages to be rejected because of the wrong key.
  await flush(lab.page, 1000);
  const { body } = await ask(lab.page, `runs/${run}/log?text=another`);
  await holds("the wrong key is logged only once", async () => body.events.length === 1, 0);
  await lab.click("stop");
  const { address } = await deadServer();
  await joinNetwork(lab, { place: `amqp://guest:secret@${address}`, key: thermostat.key });
  await holds("an unreachable broker is reported", () =>
    lab.is("no-states", new RegExp(`${address}.*again`)),
  );
  const link = lab.page.locator(id("link-management"));
  await holds("a management page that does not exist is not linked", async () => {
    return (await link.count()) === 0;
  });
  await holds("the broker's password is not shown", async () => {
    const { body } = await ask(lab.page, `runs/${(await openRun(lab.page)).id}`);
    return !JSON.stringify(body).includes("secret");
  });
  await lab.picture("charts-away");
  await lab.click("stop");
}

await finish(() =>
  visit(
    async (lab) => {
      const thermostat = new Thermostat();
      await thermostat.up();
      try {
        await invalidJoin(lab, thermostat);
        await connectionErrors(lab, thermostat);
        await activeStates(lab, thermostat);
        await messagesAndLog(lab, thermostat);
        await stoppedCharts(lab, thermostat);
      } finally {
        await thermostat.stop();
      }
    },
    { expected: BAD_REQUEST },
  ),
);

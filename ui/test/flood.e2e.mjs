// Tests the basic workflow: configure a flood, run it as real processes, and watch it meet all targets.

import { full } from "./sandbox.mjs";
import { finish, holds, id, skip } from "./steps.mjs";
import { visit } from "./visit.mjs";

const EXPRESSION = "100 if peerid == 1 else 0";

/** The form reports the position of an error in an expression, and the total of a valid expression. */
async function form(lab) {
  await holds("flood is in the gallery", () => lab.seen("experiment-flood"));
  await holds(
    "the token is not left in the address bar",
    async () => !lab.page.url().includes("token"),
  );
  await lab.choose("flood");
  await lab.fill("param-peers", "10");
  await lab.fill("param-messages", "100 if peerid ==");
  await holds("an invalid expression is reported with its line and column", () =>
    lab.is("error-messages", /line 1, column \d+/),
  );
  await holds("Run is disabled while the expression is invalid", async () => !(await lab.ready()));
  await lab.picture("form-error");
  await lab.fill("param-messages", EXPRESSION);
  await holds("the total is shown before the run", () => lab.is("total-messages", /\b100\b/));
  await holds("Run is enabled again", () => lab.ready());
}

/** In a run of ten real processes, links and labels update until all targets are met. */
async function processes(lab) {
  await lab.click("mode-processes");
  await lab.run();
  await holds(
    "ten peers are drawn",
    async () => (await lab.number("graph-canvas", "peers")) === 10,
  );
  await holds("links are drawn", async () => (await lab.number("graph-canvas", "edges-drawn")) > 0);
  await holds("a peer's label shows progress", () => lab.is("peer-2", /messages: [1-9]\d*\/100/));
  await lab.picture("processes-running");
  await holds(
    "the run completes",
    async () => (await lab.attribute("run-outcome", "outcome")) === "completed",
  );
  await holds(
    "several frames were received",
    async () => (await lab.number("graph-canvas", "frames")) >= 2,
  );
  for (const peer of [1, 5, 10])
    await holds(`peer ${peer} has all messages`, () =>
      lab.is(`peer-${peer}`, /messages: 100\/100.*done/),
    );
  await holds("the outcome is summarized", () =>
    lab.is("run-outcome", /^Completed: 10 of 10 peers met target "messages" after /),
  );
  await holds(
    "messages are counted",
    async () => (await lab.number("messages-sent", "value")) >= 100,
  );
  await holds("bytes are counted", async () => (await lab.number("messages-bytes", "value")) > 0);
  await lab.picture("processes-ended");
}

/** Keyboard shortcuts open the other views, and the URL keeps the selected peer. */
async function views(lab) {
  await lab.page.keyboard.press("5");
  await holds("all peers meet the target", async () => {
    const met = await lab.number("target-row-messages", "met");
    return met === 10 && (await lab.number("target-row-messages", "peers")) === 10;
  });
  await lab.page.locator(`${id("peer-rows")} [data-peer="3"] button`).click();
  await holds("a peer is selected", () => lab.is("inspector-title", /^Peer 3$/));
  await holds("the URL names the selected peer", async () =>
    /\/targets\?peer=3$/.test(lab.page.url()),
  );
  await lab.picture("targets");
  await lab.page.keyboard.press("6");
  await holds("the log has lines", async () => (await lab.number("log", "count")) > 0);
  await lab.page.selectOption(id("log-kind"), "progress");
  await lab.fill("log-peer", "4");
  await holds("the log shows only lines that match the filter", async () => {
    const lines = await lab.page.locator(`${id("log")} li`).allTextContents();
    return lines.length > 0 && lines.every((text) => /progress/.test(text));
  });
  await lab.picture("log");
  const address = lab.page.url();
  await lab.page.reload();
  await holds("reloading the URL restores the view", () => lab.is("inspector-title", /^Peer 3$/));
  await holds(
    "reloading the URL restores the run",
    async () => lab.page.url() === address && (await lab.seen("run-outcome")),
  );
}

/** Stops a simulation, then reopens the earlier run from the run list. */
async function stopAndReturn(lab) {
  await lab.page.keyboard.press("1");
  await lab.fill("param-messages", "20");
  await lab.click("mode-sim");
  await lab.page.selectOption(id("speed"), "0.01");
  await lab.run();
  await holds(
    "a slow simulation is shown as running",
    async () => (await lab.attribute("run-state", "state")) === "running",
  );
  await lab.picture("simulation-running");
  await lab.click("stop");
  await holds(
    "the simulation can be stopped",
    async () => (await lab.attribute("run-outcome", "outcome")) === "stopped",
  );
  await lab.click("tab-runs");
  await holds("both runs are in the list", async () => {
    return (await lab.page.locator(`${id("runs")} .run-row`).count()) >= 2;
  });
  await lab.picture("runs");
  await lab.page
    .locator(`${id("runs")} .entry`)
    .nth(1)
    .click();
  await holds(
    "an earlier run can be reopened",
    async () => (await lab.number("graph-canvas", "edges-drawn")) > 0,
  );
  await lab.page.keyboard.press("?");
  await holds("help opens", () => lab.seen("help"));
  await lab.picture("help");
  await lab.page.keyboard.press("Escape");
  await holds("help closes", async () => !(await lab.seen("help")));
}

/** The graph keeps updating during a run of 200 peers. */
async function many(lab) {
  await lab.click("tab-experiments");
  await lab.fill("param-peers", "200");
  await lab.fill("param-messages", "1");
  await lab.click("mode-sim");
  await lab.page.selectOption(id("speed"), "0.01");
  await lab.run();
  await holds(
    "200 peers are drawn",
    async () => (await lab.number("graph-canvas", "peers")) === 200,
  );
  await holds(
    "links between the 200 peers are drawn",
    async () => (await lab.number("graph-canvas", "edges-drawn")) > 50,
  );
  const before = await lab.number("graph-canvas", "frames");
  await holds("the graph keeps receiving frames", async () => {
    return (await lab.number("graph-canvas", "frames")) >= before + 10;
  });
  await lab.picture("two-hundred");
  await lab.darkPicture("two-hundred");
  await holds(
    "a run of 200 peers completes",
    async () => (await lab.attribute("run-outcome", "outcome")) === "completed",
  );
}

async function tests(lab) {
  for (const part of [form, processes, views, stopAndReturn]) await part(lab);
  if (full) await many(lab);
  else skip("a flood of 200 peers", "only cargo xtask test --full runs it");
}

await finish(() => visit(tests, { reducedMotion: "no-preference" }));

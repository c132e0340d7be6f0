// Checks manual fault injection, branching and saving a run as an experiment against run.json and the recordings.

import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { eventsOf } from "./oracle.mjs";
import { openRun, press, release, seekTo, setDetails, startEndless, startHeld } from "./runs.mjs";
import { bin, runs } from "./sandbox.mjs";
import { boxOf, finish, holds, id } from "./steps.mjs";
import { BAD_REQUEST, visit } from "./visit.mjs";

const completed = (lab) => async () =>
  (await lab.attribute("run-outcome", "outcome")) === "completed";
const status = (lab) => lab.attribute("inspector", "status");
const seconds = ({ secs, nanos }) => secs + nanos / 1e9;

function runJson(run) {
  return JSON.parse(readFileSync(join(runs, basename(run.folder), "run.json"), "utf8"));
}

/** Selects the left half of the graph with the lasso, and partitions it from the rest. */
async function lasso(lab) {
  const { page } = lab;
  const box = await boxOf(page.locator(id("graph-canvas")));
  const at = (x, y) => [box.x + x * box.width, box.y + y * box.height];
  await page.keyboard.down("Shift");
  await page.mouse.move(...at(0.48, 0.12));
  await page.mouse.down();
  for (const corner of [at(0.02, 0.12), at(0.02, 0.97), at(0.48, 0.97), at(0.48, 0.12)])
    await page.mouse.move(...corner, { steps: 6 });
  await page.mouse.up();
  await page.keyboard.up("Shift");
  await holds("a lasso selects several peers", async () => {
    const many = await lab.number("lasso", "count");
    return many >= 2 && many <= 6;
  });
  await lab.picture("break-lasso");
  await lab.click("partition");
  await holds("the selection can be partitioned from the rest", () =>
    lab.is("toast", /partition: peers [\d, ]+ \| peers \d/),
  );
  await press(page, "Escape");
  await setDetails(page, { link: "1-2" });
  await lab.click("heal");
  await holds("healing ends the partition", () => lab.is("toast", /all links are healed/));
  await press(page, "Escape");
}

/** Injects every fault that has a button into a live simulation. */
async function simulated(lab) {
  const { page } = lab;
  await startHeld(lab, 8);
  await holds("8 peers are drawn", async () => (await lab.number("graph-canvas", "peers")) === 8);
  await setDetails(page, { peer: "3" });
  await holds("a peer of a live run accepts faults", async () => {
    return (await lab.attribute("breaking", "can")) === "inject" && (await status(lab)) === "up";
  });
  await lab.click("kill");
  await holds("a killed peer is shown as crashed", async () => (await status(lab)) === "crashed");
  await holds("a toast gives the time of the crash", () =>
    lab.is("toast", /^At [\d.]+ .*peer 3 crashes/),
  );
  await lab.picture("break-killed");
  await lab.click("restart-lost");
  await holds("the peer restarts with an empty disk", async () => (await status(lab)) === "up");
  await press(page, "p");
  await holds("pressing p pauses the peer", async () => (await status(lab)) === "paused");
  await press(page, "p");
  await holds("pressing p again resumes the peer", async () => (await status(lab)) === "up");
  await lab.click("slow");
  await lab.fill("slow-by", "soon");
  await lab.click("slow-apply");
  await holds("an invalid duration is reported", () =>
    lab.is("slow-form", /delay: expected a number/),
  );
  await lab.fill("slow-by", "2ms");
  await lab.click("slow-apply");
  await holds("the peer can be slowed", () => lab.is("toast", /takes 2 ms/));
  await lab.click("slow");
  await lab.fill("slow-by", "0");
  await lab.click("slow-apply");
  await holds("a delay of 0 restores the peer's speed", () => lab.is("toast", /no longer slow/));
  await lab.click("clock");
  await lab.fill("clock-offset", "-10ms");
  await lab.fill("clock-drift", "200");
  await lab.click("clock-apply");
  await holds("the peer's clock can be set back", () =>
    lab.is("toast", /clocks of peer 3: -10 ms, 200 ppm/),
  );
  await holds("the inspector shows the peer's clock", () => lab.is("peer-clock", /drift 200 ppm/));
  await setDetails(page, { peer: null, link: "1-2" });
  await holds("a link can be inspected", async () => {
    return (await lab.number("link", "from")) === 1 && (await lab.seen("cut"));
  });
  await press(page, "x");
  await holds("pressing x cuts the link", () => lab.is("toast", /cut between peer 1 and peer 2/));
  await lab.click("heal");
  await holds("Heal restores all links", () => lab.is("toast", /all links are healed/));
  await lab.click("conditions");
  await lab.fill("conditions-delay", "3ms");
  await lab.fill("conditions-loss", "20");
  await lab.click("conditions-apply");
  await holds("a link can be degraded", () => lab.is("toast", /20 % loss, 3 ms slower/));
  await lab.picture("break-link");
  await press(page, "Escape");
  await lasso(lab);
  await holds("the run lists its manual faults", async () => {
    return (await lab.number("plan", "count")) >= 10;
  });
  await holds("the timeline marks the crash", async () => {
    return (await page.locator(id("mark-crash")).count()) > 0;
  });
  await release(lab, 8);
  await holds("the run completes despite the faults", completed(lab));
  await lab.picture("break-plan");
}

/** run.json lists the injected faults in order, and their planned times match the trace. */
async function planned(lab) {
  const run = await openRun(lab.page);
  const { plan } = runJson(run);
  const names = plan.faults.map(({ fault }) =>
    typeof fault === "string" ? fault : Object.keys(fault)[0],
  );
  const first = ["pause", "crash", "restart", "pause", "resume", "slow", "slow", "clock"];
  const wanted = [...first, "cut", "heal", "link", "link", "partition", "heal", "resume"];
  await holds("run.json has every fault in order", async () => {
    return wanted.every((name, i) => names[i] === name) && names.length >= wanted.length;
  });
  const events = eventsOf(basename(run.folder));
  await holds("the crash occurred at its planned time", async () => {
    const crash = events.find((e) => e.kind === "crashed" && e.peer === 3);
    return Math.abs(crash.t - seconds(plan.faults[1].at)) < 1e-9;
  });
  return run;
}

async function saved(lab, run) {
  const { page } = lab;
  const name = `by-hand-${process.pid}`;
  await lab.click("save-open-dialog");
  await lab.fill("save-name", "../elsewhere");
  await lab.click("save-start");
  await holds("an invalid name is refused", () => lab.seen("save-error"));
  await lab.fill("save-name", name);
  await lab.fill("save-title", "Broken by hand");
  await lab.picture("break-save");
  const answer = page.waitForResponse((of) => of.url().endsWith("/save") && of.ok());
  await lab.click("save-start");
  const { file } = await (await answer).json();
  await holds(
    "the experiment is saved",
    async () => (await lab.attribute("saved", "name")) === name,
  );
  try {
    const args = ["run", name, "--seed", String(run.seed), "--experiments", dirname(file)];
    const output = execFileSync(bin, [...args, "--no-record", "--json"], { encoding: "utf8" });
    const rerun = JSON.parse(output);
    await holds(
      "the command line reproduces the run's digest",
      async () => rerun.digest === run.digest && run.digest !== null,
    );
    await lab.click("save-open");
    await holds(
      "the saved experiment's form opens",
      async () => (await page.inputValue(id("experiment"))) === name,
    );
    await lab.picture("break-gallery");
  } finally {
    rmSync(file, { force: true });
  }
}

/** A branch of an ended run equals its parent unless something is changed. */
async function branches(lab) {
  const { page } = lab;
  await lab.choose("flood");
  await lab.fill("param-peers", "6");
  await lab.fill("param-messages", "10");
  await page.selectOption(id("speed"), "max");
  await lab.run();
  await holds("the parent run completes", completed(lab));
  const parent = await openRun(page);
  const { t } = await seekTo(page, 0.4);
  await lab.click("branch-here");
  await page.selectOption(id("branch-speed"), "max");
  await lab.click("branch-start");
  await holds("a branch opens", async () => {
    const run = await openRun(page);
    return run.id !== parent.id && (await lab.attribute("parent", "run")) !== null;
  });
  await holds("the branch completes", async () => (await openRun(page)).outcome === "completed");
  const same = await openRun(page);
  await holds(
    "an unchanged branch has its parent's digest",
    async () => same.digest === parent.digest,
  );
  await holds("the branch records its parent and branch point", async () => {
    const { parent: of } = runJson(same);
    return of.run === basename(parent.folder) && Math.abs(of.at_s - t) < 1e-6;
  });
  await lab.picture("break-branch");
  await lab.load(`#/run/${parent.id}/graph`);
  await seekTo(page, 0.4);
  await setDetails(page, { peer: "2" });
  await holds("in playback, fault buttons prepare a branch", async () => {
    return (await lab.attribute("breaking", "can")) === "branch";
  });
  await press(page, "k");
  await holds("the branch dialog lists the chosen fault", () =>
    lab.is("branch-faults", /peer 2 crashes/),
  );
  await lab.picture("break-branch-dialog");
  await page.selectOption(id("branch-speed"), "max");
  await lab.click("branch-start");
  await holds("another branch opens", async () => {
    return ![undefined, parent.id, same.id].includes((await openRun(page)).id);
  });
  await holds("the second branch ends", async () => (await openRun(page)).state === "ended");
  const other = await openRun(page);
  await holds("a changed branch has a different digest", async () => {
    return other.digest !== null && other.digest !== parent.digest;
  });
  await holds("the branch equals its parent up to the branch point", async () => {
    const before = (run) =>
      eventsOf(basename(run.folder))
        .filter((e) => e.ns < Math.round(t * 1e9) - 1)
        .map((e) => `${e.ns} ${e.id} ${e.kind}`)
        .sort()
        .join("\n");
    return before(parent) === before(other) && before(parent).length > 100;
  });
  const link = await page.locator(id("compare-parent")).getAttribute("href");
  await holds("the branch can be compared with its parent", async () =>
    /#\/compare\?runs=/.test(link),
  );
}

async function processes(lab) {
  const { page } = lab;
  await startEndless(lab, "processes");
  await holds("real peers report progress", () => lab.is("peer-2", /messages: [1-9]/));
  const before = await openRun(page);
  await setDetails(page, { peer: "2" });
  await holds("a real peer accepts faults", async () => {
    return (await lab.attribute("breaking", "can")) === "inject";
  });
  await holds("a real peer's state cannot be inspected", () => lab.seen("no-state"));
  await lab.click("kill");
  await holds(
    "a killed process is shown as crashed",
    async () => (await status(lab)) === "crashed",
  );
  await lab.picture("break-process");
  await holds("exactly one process has exited", async () => {
    const gone = before.pids.filter((pid) => {
      try {
        process.kill(pid, 0);
        return false;
      } catch {
        return true;
      }
    });
    return gone.length === 1;
  });
  await lab.click("restart-kept");
  await holds("the process restarts", async () => (await status(lab)) === "up");
  await lab.click("stop");
  await holds("the run is stopped", async () => {
    return (await lab.attribute("run-outcome", "outcome")) !== null;
  });
  const { plan } = runJson(await openRun(page));
  await holds("run.json has the crash and the restart", async () => {
    const names = plan.faults.map(({ fault }) => Object.keys(fault)[0]);
    return names.includes("crash") && names.includes("restart");
  });
}

async function tests(lab) {
  await simulated(lab);
  await saved(lab, await planned(lab));
  await branches(lab);
  await processes(lab);
}

await finish(() => visit(tests, { expected: BAD_REQUEST }));

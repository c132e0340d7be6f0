// Manual fault injection into simulated and real peers and links, branching, and saving a run as an
// experiment. The results are compared with run.json and the recordings.

import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { openRun, press, release, seekTo, setDetails, startEndless, startHeld } from "./runs.mjs";
import { bin, runs } from "./sandbox.mjs";
import { boxOf, finish, holds, id } from "./steps.mjs";
import { eventsOf } from "./truth.mjs";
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
  await holds("and parts them from the rest", () =>
    lab.is("toast", /partition: peers .* the rest/),
  );
  await press(page, "Escape");
  await setDetails(page, { link: "1-2" });
  await lab.click("heal");
  await holds("until all links heal", () => lab.is("toast", /all links are healed/));
  await press(page, "Escape");
}

/** Injects every fault that has a button into a live simulation. */
async function simulated(lab) {
  const { page } = lab;
  await startHeld(lab, 8);
  await holds("8 peers are drawn", async () => (await lab.number("graph-canvas", "peers")) === 8);
  await setDetails(page, { peer: "3" });
  await holds("a peer under way can be broken", async () => {
    return (await lab.attribute("breaking", "can")) === "inject" && (await status(lab)) === "up";
  });
  await lab.click("kill");
  await holds("a killed peer is crashed", async () => (await status(lab)) === "crashed");
  await holds("and the page says when", () => lab.is("toast", /^At [\d.]+ .*peer 3 crashes/));
  await lab.picture("break-killed");
  await lab.click("restart-lost");
  await holds("it restarts with an empty disk", async () => (await status(lab)) === "up");
  await press(page, "p");
  await holds("p pauses it", async () => (await status(lab)) === "paused");
  await press(page, "p");
  await holds("and lets it go on", async () => (await status(lab)) === "up");
  await lab.click("slow");
  await lab.fill("slow-by", "soon");
  await lab.click("slow-apply");
  await holds("a wrong span is told", () => lab.is("slow-form", /delay: expected a number/));
  await lab.fill("slow-by", "2ms");
  await lab.click("slow-apply");
  await holds("it is slowed", () => lab.is("toast", /takes 2 ms/));
  await lab.click("slow");
  await lab.fill("slow-by", "0");
  await lab.click("slow-apply");
  await holds("and fast again", () => lab.is("toast", /no longer slow/));
  await lab.click("clock");
  await lab.fill("clock-offset", "-10ms");
  await lab.fill("clock-drift", "200");
  await lab.click("clock-apply");
  await holds("its clock is set back", () => lab.is("toast", /clocks of peer 3: -10 ms, 200 ppm/));
  await holds("the inspector shows its clock", () => lab.is("peer-clock", /drift 200 ppm/));
  await setDetails(page, { peer: null, link: "1-2" });
  await holds("a link can be looked into", async () => {
    return (await lab.number("link", "from")) === 1 && (await lab.seen("cut"));
  });
  await press(page, "x");
  await holds("x cuts it", () => lab.is("toast", /cut between peer 1 and peer 2/));
  await lab.click("heal");
  await holds("all links heal", () => lab.is("toast", /all links are healed/));
  await lab.click("conditions");
  await lab.fill("conditions-delay", "3ms");
  await lab.fill("conditions-loss", "20");
  await lab.click("conditions-apply");
  await holds("a link is made worse", () => lab.is("toast", /20 % loss, 3 ms slower/));
  await lab.picture("break-link");
  await press(page, "Escape");
  await lasso(lab);
  await holds("the run lists what was done by hand", async () => {
    return (await lab.number("plan", "count")) >= 10;
  });
  await holds("a crash has its mark", async () => {
    return (await page.locator(id("mark-crash")).count()) > 0;
  });
  await release(lab, 8);
  await holds("the run completes all the same", completed(lab));
  await lab.picture("break-plan");
}

/** The plan in run.json lists the injected faults in order, and the trace has them at those times. */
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
  await holds("the crash happened when the plan says", async () => {
    const crash = events.find((e) => e.kind === "crashed" && e.peer === 3);
    return Math.abs(crash.t - seconds(plan.faults[1].at)) < 1e-9;
  });
  return run;
}

/** The saved experiment, run with the same seed, reproduces the digest. */
async function saved(lab, run) {
  const { page } = lab;
  const name = `by-hand-${process.pid}`;
  await lab.click("save-open-dialog");
  await lab.fill("save-name", "../elsewhere");
  await lab.click("save-start");
  await holds("a name that is none is refused", () => lab.seen("save-error"));
  await lab.fill("save-name", name);
  await lab.fill("save-title", "Broken by hand");
  await lab.picture("break-save");
  const answer = page.waitForResponse((of) => of.url().endsWith("/save") && of.ok());
  await lab.click("save-start");
  const { file } = await (await answer).json();
  await holds("it is saved", async () => (await lab.attribute("saved", "name")) === name);
  try {
    const args = ["run", name, "--seed", String(run.seed), "--experiments", dirname(file)];
    const said = execFileSync(bin, [...args, "--no-record", "--json"], { encoding: "utf8" });
    const again = JSON.parse(said);
    await holds(
      "the command line repeats its digest",
      async () => again.digest === run.digest && run.digest !== null,
    );
    await lab.click("save-open");
    await holds("its form opens", async () => (await page.inputValue(id("experiment"))) === name);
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
  await holds("a run to branch completes", completed(lab));
  const parent = await openRun(page);
  const { t } = await seekTo(page, 0.4);
  await lab.click("branch-here");
  await page.selectOption(id("branch-speed"), "max");
  await lab.click("branch-start");
  await holds("a branch opens", async () => {
    const run = await openRun(page);
    return run.id !== parent.id && (await lab.attribute("parent", "run")) !== null;
  });
  await holds("it completes", async () => (await openRun(page)).outcome === "completed");
  const same = await openRun(page);
  await holds("unchanged, it has its parent's digest", async () => same.digest === parent.digest);
  await holds("it remembers where it came from", async () => {
    const { parent: of } = runJson(same);
    return of.run === basename(parent.folder) && Math.abs(of.at_s - t) < 1e-6;
  });
  await lab.picture("break-branch");
  await lab.load(`#/run/${parent.id}/graph`);
  await seekTo(page, 0.4);
  await setDetails(page, { peer: "2" });
  await holds("in the past, buttons prepare a branch", async () => {
    return (await lab.attribute("breaking", "can")) === "branch";
  });
  await press(page, "k");
  await holds("with what was pressed", () => lab.is("branch-faults", /peer 2 crashes/));
  await lab.picture("break-branch-dialog");
  await page.selectOption(id("branch-speed"), "max");
  await lab.click("branch-start");
  await holds("another branch opens", async () => {
    return ![undefined, parent.id, same.id].includes((await openRun(page)).id);
  });
  await holds("it ends", async () => (await openRun(page)).state === "ended");
  const other = await openRun(page);
  await holds("changed, it has another digest", async () => {
    return other.digest !== null && other.digest !== parent.digest;
  });
  await holds("and differs from its moment on only", async () => {
    const before = (run) =>
      eventsOf(basename(run.folder))
        .filter((e) => e.ns < Math.round(t * 1e9) - 1)
        .map((e) => `${e.ns} ${e.id} ${e.kind}`)
        .sort()
        .join("\n");
    return before(parent) === before(other) && before(parent).length > 100;
  });
  const link = await page.locator(id("compare-parent")).getAttribute("href");
  await holds("it can be compared with its parent", async () => /#\/compare\?runs=/.test(link));
}

/** Kills and restarts a real process from the page. */
async function processes(lab) {
  const { page } = lab;
  await startEndless(lab, "processes");
  await holds("real peers come up", () => lab.is("peer-2", /messages: [1-9]/));
  const before = await openRun(page);
  await setDetails(page, { peer: "2" });
  await holds("a real peer can be broken", async () => {
    return (await lab.attribute("breaking", "can")) === "inject";
  });
  await holds("its state is its own", () => lab.seen("no-state"));
  await lab.click("kill");
  await holds("a killed process is crashed", async () => (await status(lab)) === "crashed");
  await lab.picture("break-process");
  await holds("and gone", async () => {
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
  await holds("it boots again", async () => (await status(lab)) === "up");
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

// Tests the gallery, starting explorations and sweeps, choosing runs to compare, and copying a link.

import { ask, openRun, post } from "./runs.mjs";
import { addExperiment } from "./sandbox.mjs";
import { boxOf, finish, flush, holds, id, until } from "./steps.mjs";
import { visit } from "./visit.mjs";

const FIRST = ["raft", "flood", "store-ratings", "dht", "overlay"];

/** A few experiments come first. On request, every valid one has a thumbnail and a summary. */
async function gallery(lab) {
  const { page } = lab;
  const { body } = await ask(page, "experiments");
  const valid = body.experiments.filter((e) => !e.broken);
  await holds("the gallery begins with Raft, the originals and the user's own", async () => {
    const cards = page.locator('.card [data-testid^="experiment-"]');
    const shown = await cards.evaluateAll((all) => all.map((card) => card.dataset.testid));
    const expected = [...FIRST, "mine"].map((name) => `experiment-${name}`);
    return String(shown) === String(expected) && lab.seen("join-network");
  });
  await holds("the ways in lead from a server to a history", () =>
    lab.is("ways-in", /^a server.*--server.*compose\.yaml.*history\.edn$/),
  );
  await lab.picture("setup-first");
  await lab.click("more-experiments");
  for (const of of valid) {
    if (!FIRST.includes(of.name))
      await holds(`${of.name} has a thumbnail`, async () => {
        const peers = await lab.number(`sketch-${of.name}`, "peers");
        const links = await lab.number(`sketch-${of.name}`, "links");
        return peers >= 2 && peers <= 12 && links >= peers - 1;
      });
    await holds(`${of.name} has a summary`, async () => {
      const text = await lab.page
        .locator(`${id(`experiment-${of.name}`)} .entry-about`)
        .innerText();
      return text.length > 10 && of.about.startsWith(text);
    });
  }
  await lab.picture("setup-gallery");
}

async function compare(lab) {
  const { page } = lab;
  const ids = [];
  for (const seed of ["1", "2"]) {
    await lab.choose("flood");
    await lab.fill("seed", seed);
    await page.selectOption(id("speed"), "max");
    await lab.run();
    await holds(`seed ${seed} completes`, async () => {
      const done = (await lab.attribute("run-outcome", "outcome")) === "completed";
      return done && !ids.includes((await openRun(page)).link);
    });
    ids.push((await openRun(page)).link);
  }
  await lab.click("tab-runs");
  await lab.click(`pick-${ids[0]}`);
  await holds("a single run cannot be compared", async () => {
    return page.locator(id("compare")).isDisabled();
  });
  await lab.click(`pick-${ids[1]}`);
  await lab.picture("setup-pick");
  await lab.click("compare");
  await holds("comparing two runs opens a URL that names both", async () =>
    page.url().endsWith(`#/compare?runs=${ids.map(encodeURIComponent).join(",")}`),
  );
  await lab.click("tab-experiments");
}

async function jobs(lab) {
  const { page } = lab;
  await lab.choose("flood");
  await page.waitForSelector(`${id("explore-open")}:not([disabled])`);
  await lab.click("explore-open");
  await lab.fill("explore-seeds", "5..1");
  await lab.click("explore-start");
  await holds("an invalid seed range is reported", () => lab.is("job-error", /write 1\.\.5/));
  await lab.fill("explore-seeds", "1..5");
  await holds("a valid range shows its number of seeds", () => lab.is("explore-start", /5 seeds/));
  await lab.picture("setup-explore");
  await lab.click("explore-start");
  await holds("an exploration opens", async () => /#\/explore\/[^/]+$/.test(page.url()));
  const job = page.url().split("/").at(-1);
  await holds("the exploration runs five seeds and ends", async () => {
    const { body } = await ask(page, `explore/${job}`);
    return body.seeds[0] === 1 && body.seeds[1] === 5 && body.state === "ended";
  });
  await lab.choose("flood");
  await page.waitForSelector(`${id("sweep-open")}:not([disabled])`);
  await lab.click("sweep-open");
  await page.selectOption(id("sweep-parameter"), "peers");
  await lab.fill("sweep-points", "5, many");
  await lab.click("sweep-start");
  await holds("an invalid sweep value is reported", () =>
    lab.is("job-error", /"many" is not a number/),
  );
  await lab.fill("sweep-points", "5, 10, 20");
  await lab.fill("sweep-seeds", "1..2");
  await holds("the sweep form shows its number of runs", () => lab.is("sweep-start", /6 runs/));
  await lab.picture("setup-sweep");
  await lab.click("sweep-start");
  await holds("a sweep opens", async () => /#\/sweep\/[^/]+$/.test(page.url()));
  await holds("the sweep has the entered points", async () => {
    const { body } = await ask(page, `sweeps/${page.url().split("/").at(-1)}`);
    return JSON.stringify(body.points.map((p) => p.value)) === "[5,10,20]";
  });
  await lab.click("tab-runs");
  await holds("both jobs are listed", async () => {
    return (await page.locator(`${id("jobs")} li`).count()) >= 2;
  });
  await lab.click(`job-${job}`);
  await holds("a job opens from the list", async () => page.url().endsWith(`/explore/${job}`));
  await lab.picture("setup-jobs");
  await lab.click("tab-experiments");
}

async function copy(lab) {
  const { page } = lab;
  await page.goBack();
  await lab.click("copy-address");
  await holds("the URL is copied", async () => {
    return (await page.evaluate(() => navigator.clipboard.readText())) === page.url();
  });
  await holds("a toast confirms the copy", () => lab.is("toast", /copied/));
}

async function unchecked(lab) {
  const { job } = await post(lab.page, "explore", { experiment: "mine", seeds: [1, 2] });
  await lab.load(`#/explore/${job}`);
  await holds("a search that checks nothing is inconclusive, and claims no pass", async () => {
    return (
      (await lab.attribute("job", "verdict")) === "inconclusive" &&
      lab.is("job-lines", /inconclusive/)
    );
  });
  await lab.picture("setup-inconclusive");
}

async function crashed(lab) {
  const { page } = lab;
  const { run } = await post(page, "runs", { experiment: "mine", speed: "max" });
  await lab.load(`#/run/${run}`);
  await holds("the outcome says that a peer is down", () =>
    lab.is("run-outcome", /9 of 10 peers met target "messages" \(1 is down\)/),
  );
  await holds(
    "a run without states has no States tab",
    async () => !(await lab.seen("view-states")),
  );
  const position = () => page.evaluate(() => String(globalThis.rumormillGraph.at(0)));
  await until(async () => (await lab.number("graph-canvas", "edges-drawn")) > 0);
  const before = await position();
  await lab.fill("graph-find", "3");
  await page.keyboard.press("Enter");
  await holds(
    "a run's only community is not named",
    async () => !(await lab.is("inspector", /community/)),
  );
  await flush(page);
  await holds("finding a visible peer moves nothing", async () => (await position()) === before, 0);
  await lab.click("copy-address");
  await holds("a toast does not cover the toolbar", async () => {
    const toast = await boxOf(page.locator(id("toast")));
    return toast.y + toast.height <= (await boxOf(page.locator(".graph-tools"))).y;
  });
  await lab.picture("setup-crashed");
}

async function tests(lab) {
  for (const part of [gallery, compare, jobs, copy, unchecked, crashed]) await part(lab);
}

addExperiment(
  "mine",
  `experiment(
    title = "Mine",
    about = "A flood in which a peer crashes, and nothing is checked.",
    topic = "Broadcast",
    protocol = "flood",
    parameters = [count("peers", 10), expression("messages", "1", variables = ["peerid"])],
    faults = [at("500ms", crash(3)), at("600ms", wait())],
    check = [],
)`,
);
await finish(() => visit(tests, { permissions: ["clipboard-read", "clipboard-write"] }));

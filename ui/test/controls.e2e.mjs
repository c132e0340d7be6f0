// Checks that the controls do what they say, and the manual's exercises with the keyboard and on a phone.

import { ask, openRun, post, seekTo, setDetails, startEndless } from "./runs.mjs";
import { addExperiment } from "./sandbox.mjs";
import { boxOf, finish, flush, holds, id, until } from "./steps.mjs";
import { BAD_REQUEST, visit } from "./visit.mjs";

const PHONE = { viewport: { width: 390, height: 760 }, hasTouch: true, isMobile: true };

const focused = (page) => page.evaluate(() => ({ ...document.activeElement.dataset }).testid);
const count = async (lab, what) => (await ask(lab.page, what)).body[what].length;

async function network(lab) {
  const { page } = lab;
  await startEndless(lab, "sim");
  await until(async () => (await lab.number("graph-canvas", "edges-drawn")) > 0);
  for (const [peer, sides] of [
    ["1", "1-3"],
    ["2", "1-1-2"],
  ]) {
    await setDetails(page, { peer });
    await until(() => lab.is("inspector-title", new RegExp(peer)));
    await lab.click("isolate");
    await holds(`isolating peer ${peer} gives the sides ${sides}`, async () => {
      return (await lab.attribute("graph-canvas", "sides")) === sides;
    });
  }
  await setDetails(page, { peer: null, link: "3-4" });
  await lab.click("cut");
  await holds("a link is cut", () => lab.is("direction", /cut/i));
  await lab.click("mend");
  await holds("resetting it ends the cut, and not the partition", async () => {
    const sides = await lab.attribute("graph-canvas", "sides");
    return sides === "1-1-2" && !(await lab.is("direction", /cut/i));
  });
  await lab.picture("controls-reset");
  await setDetails(page, { link: "1-2" });
  await until(async () => (await lab.number("link", "from")) === 1);
  await lab.click("mend");
  await holds("a partitioned link says what ends that", () => lab.is("toast", /Heal all links/));
  await lab.click("stop");
}

/** Opens an ended flood in the graph view, without a reload. */
async function openFlood(lab, seed) {
  const { run } = await post(lab.page, "runs", { experiment: "flood", seed, speed: "max" });
  await lab.page.evaluate((run) => location.assign(`#/run/${run}/graph`), run);
  await until(async () => (await lab.page.inputValue(id("seed"))) === String(seed));
  await lab.page.waitForSelector(id("run-outcome"));
  await seekTo(lab.page, 0.5);
}

async function stateOfARun(lab) {
  const { page } = lab;
  const draftCrash = async () => {
    await setDetails(page, { peer: "2" });
    await lab.click("kill");
    await until(() => lab.is("branch-faults", /peer 2 crashes/));
  };
  const isDraftEmpty = async () => {
    await setDetails(page, { peer: null });
    await lab.click("branch-here");
    await page.waitForSelector(id("branch-loss"), { state: "attached" });
    const isEmpty = !(await lab.seen("branch-faults"));
    await holds("the dialog offers no parameter without an effect", async () => {
      return (await page.locator(id("branch-degree")).count()) === 0;
    });
    await page.keyboard.press("Escape");
    return isEmpty;
  };
  await openFlood(lab, 5);
  await draftCrash();
  await page.keyboard.press("Escape");
  await holds("a dismissed branch dialog forgets its faults", isDraftEmpty, 0);
  await draftCrash();
  await lab.click("branch-add");
  await holds("Add faults keeps them", async () => !(await isDraftEmpty()), 0);
  await draftCrash();
  await lab.click("branch-add");
  const box = await boxOf(page.locator(id("graph-canvas")));
  await page.keyboard.down("Shift");
  await page.mouse.move(box.x + 5, box.y + 60);
  await page.mouse.down();
  for (const [x, y] of [
    [1, 0.1],
    [1, 0.95],
    [0.01, 0.95],
  ])
    await page.mouse.move(box.x + x * (box.width - 5), box.y + y * box.height, { steps: 4 });
  await page.mouse.up();
  await page.keyboard.up("Shift");
  await until(() => lab.seen("lasso"));

  await openFlood(lab, 6);
  await holds("the next run has no lasso", async () => !(await lab.seen("lasso")), 0);
  await holds("nor the draft of a branch", isDraftEmpty, 0);
  await lab.click("save-open-dialog");
  await lab.fill("save-name", "second-try");
  await holds("a save's title follows its name", async () => {
    return (await page.inputValue(id("save-title"))).startsWith("second-try");
  });
  await page.keyboard.press("Escape");
  await lab.choose("long");
  await holds("an experiment's form has its own seed", async () => {
    return (await page.inputValue(id("seed"))) === "77";
  });
  await lab.choose("dht");
  await holds(
    "which the next form does not",
    async () => (await page.inputValue(id("seed"))) === "1",
  );
}

async function singleStarts(lab) {
  const { page } = lab;
  await lab.load("#/");
  const runs = await count(lab, "runs");
  await lab.click("experiment-flood");
  await until(() => lab.ready());
  await flush(page);
  await page.keyboard.press("Space");
  await flush(page, 200);
  await holds(
    "Space after a card starts no second run",
    async () => (await count(lab, "runs")) === runs + 1,
  );
  await lab.choose("long");
  await page.click(`${id("explore-open")}:not([disabled])`);
  await holds("a long title stays clear of the close button", async () => {
    const head = page.locator("dialog[open] .dialog-head");
    const [title, close] = [await boxOf(head.locator("h2")), await boxOf(head.locator("button"))];
    return title.x + title.width < close.x;
  });
  await lab.picture("controls-long-title");
  await lab.fill("explore-seeds", "1..2");
  await page.dblclick(id("explore-start"));
  await until(async () => (await lab.attribute("job", "state")) === "ended");
  await holds("a double click starts one search", async () => (await count(lab, "jobs")) === 1, 0);
}

async function errors(lab) {
  const { page } = lab;
  await lab.load("#/experiment/flood");
  await page.click("details.more summary");
  await lab.click("mode-processes");
  await lab.fill("peers_per_process", "none");
  await lab.click("mode-sim");
  await holds("a field of another mode does not block the run", () => lab.ready());
  await lab.fill("time_limit_s", "never");
  await page.click("details.more summary");
  await lab.picture("controls-hidden-error");
  await lab.click("to-error");
  await holds("the Run button leads to a hidden error", () => lab.seen("error-time_limit_s"));
  await lab.fill("time_limit_s", "");

  const error = { field: "peers", message: "refused" };
  await page.route("**/api/runs", (route) =>
    route.request().method() === "POST"
      ? route.fulfill({ status: 400, json: { error } })
      : route.continue(),
  );
  await lab.fill("param-peers", "7");
  await page.click(`${id("run")}:not([disabled])[data-checking="false"]`);
  await holds(
    "a refusal is shown once",
    async () => (await page.locator(id("error-peers")).count()) === 1,
  );
  await page.click(".undo");
  await holds("a reset clears it", async () => !(await lab.seen("error-peers")));
  await page.unrouteAll({ behavior: "wait" });
}

/** Starts Raft from its card, slowly enough for a busy machine, and returns its first leader. */
async function startRaft(lab, activate) {
  await lab.page.route("**/api/runs", (route) => {
    const order = route.request().postDataJSON();
    return route.continue(order ? { postData: { ...order, speed: "0.3" } } : {});
  });
  await activate(lab.page.locator(id("experiment-raft")));
  const leader = lab.page.locator(`${id("logs")} tr`, { hasText: "leader" }).first();
  return Number((await leader.getAttribute("data-testid")).slice("log-".length));
}

async function tabTo(page, name, most) {
  for (let presses = 0; presses < most && (await focused(page)) !== name; presses += 1)
    await page.keyboard.press("Tab");
  await holds(
    `at most ${most} presses of Tab reach ${name}`,
    async () => (await focused(page)) === name,
    0,
  );
}

async function keyboard(lab) {
  const { page } = lab;
  const leader = await startRaft(lab, (card) => card.press("Enter"));
  await page.locator(id("graph-find")).pressSequentially(`${leader}\n`);
  await until(async () => (await focused(page)) === "breaking");
  await tabTo(page, "isolate", 4);
  await page.keyboard.press("Enter");
  await holds("the logs diverge", () => lab.seen("logs-diverge"));
  await holds("the script no longer partitions or heals", async () => {
    const { plan } = await openRun(page);
    return JSON.stringify(plan.faults).match(/"heal"|"partition"/g).length === 1;
  });
  await holds("the focus stays on the button", async () => (await focused(page)) === "isolate", 0);
  await tabTo(page, "heal", 1);
  await page.keyboard.press("Enter");
  await holds(
    "a button that goes away leaves the focus near",
    async () => (await focused(page)) === "breaking",
  );
  await lab.picture("controls-keyboard");
  await lab.click("stop");

  await lab.load("#/");
  await page.locator(id("experiment-dht")).press("Enter");
  await page.locator(id("operation")).filter({ hasText: "took" }).first().press("Enter");
  await holds(
    "Enter shows an operation's hops",
    async () => (await lab.number("graph-hops", "hops")) >= 2,
  );
  await lab.click("stop");
}

/** Returns the controls that lie beyond the right edge of the window. */
const beyondEdge = (page, selector) =>
  page.evaluate((selector) => {
    const all = [...document.querySelectorAll(`${selector} :is(button, input, select, a)`)];
    const beyond = all.filter((control) => control.getBoundingClientRect().right > innerWidth);
    return all.length === 0 ? ["none is shown"] : beyond.map((control) => control.outerHTML);
  }, selector);

const overlap = (a, b) =>
  a.x < b.x + b.width &&
  b.x < a.x + a.width &&
  a.y < b.y + b.height - 1 &&
  b.y < a.y + a.height - 1;

async function phone(lab) {
  const { page } = lab;
  const boxOfId = (name) => boxOf(page.locator(id(name)));
  const leader = await startRaft(lab, (card) => card.tap());
  await until(async () => (await lab.number("graph-canvas", "edges-drawn")) > 0);
  await flush(page, 300);
  const at = await page.evaluate((peer) => {
    const [viewport, box] = [
      globalThis.rumormillGraph,
      document.querySelector(".picture").getBoundingClientRect(),
    ];
    const [x, y] = viewport.at(viewport.indexOf(peer));
    return [x + box.left, y + box.top];
  }, leader);
  await page.touchscreen.tap(...at);
  await holds("tapping a peer opens its controls", () => lab.seen("isolate"));
  await lab.picture("phone-peer");
  await page.tap(id("isolate"));
  await holds(
    "the toast does not cover Stop",
    async () => !overlap(await boxOfId("toast"), await boxOfId("stop")),
  );
  await holds("the legend does not cover the peers", async () => {
    return !overlap(await boxOfId("graph-sides"), await boxOfId("graph-canvas"));
  });
  await lab.picture("phone-isolated");
  await holds("the logs diverge", () => lab.seen("logs-diverge"));
  await page.tap(id("heal-shown"));
  await holds("Heal is in reach", () => lab.is("toast", /healed/));
  await page.tap(id("stop"));
  await page.tap(id("view-spacetime"));
  await holds(
    "Space-time's tools fit",
    async () => (await beyondEdge(page, ".spacetime-tools")).length === 0,
  );
  await lab.picture("phone-spacetime");
  const { runs } = (await ask(page, "runs")).body;
  await lab.load(`#/compare?runs=${runs[0].link},${runs[1].link}`);
  await page.waitForSelector(".plots");
  await holds(
    "Compare's tools fit",
    async () => (await beyondEdge(page, id("compare"))).length === 0,
  );
  await lab.picture("phone-compare");

  await lab.load("#/");
  await page.tap(id("experiment-dht"));
  await page.locator(id("operation")).filter({ hasText: "took" }).first().tap();
  await holds(
    "a tap shows an operation's hops",
    async () => (await lab.number("graph-hops", "hops")) >= 2,
  );
  await lab.picture("phone-lookup");
  await page.tap(id("stop"));
  await lab.load("#/");
  await page.tap(id("find-a-bug"));
  await holds("a tap finds a bug", () => lab.seen("failure"));
  await lab.picture("phone-failure");
}

async function tour(lab) {
  const { page } = lab;
  const reaches = (what, title) => holds(what, () => lab.is("tour", title));
  await page.locator(id("find-a-bug")).press("Enter");
  await reaches("Enter finds a bug, and the tour follows", /Read the failure/);
  await page.goBack();
  await reaches("Back returns to the step of the search", /Watch the search/);
  await lab.picture("tour-back");
  await lab.click("open-found");
  await lab.click("tour-next");
  await reaches("the tour goes on from there", /Inspect a peer/);
  await page.reload();
  await reaches("a reload keeps the step", /Inspect a peer/);
}

addExperiment(
  "long",
  `experiment(
    title = "${"Averylongtitle".repeat(8)}",
    protocol = "flood",
    parameters = [count("peers", 4), expression("messages", "1", variables = ["peerid"])],
    seed = 77,
    stop = targets_met(within = "1m"),
)`,
);

async function tests(lab, { open }) {
  for (const part of [network, stateOfARun, singleStarts, errors]) await part(lab);
  await keyboard(await open());
  await phone(await open(PHONE));
  await tour(await open({ tour: true }));
}

await finish(() => visit(tests, { expected: BAD_REQUEST }));

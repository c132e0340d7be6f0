// Checks the page's counts, colours and links against the recording.

import { simulate } from "./oracle.mjs";
import { cursorOf, runInAddress } from "./runs.mjs";
import { startLab } from "./sandbox.mjs";
import { finish, holds, id, until } from "./steps.mjs";
import { visit } from "./visit.mjs";

const count = (events, kind) => events.filter((e) => e.kind === kind).length;
const digits = (text) => Number(text.replace(/\D/g, ""));

/** Counts the peers that have declared themselves done and met all their targets. */
function done(events) {
  const [declared, unmet] = [new Set(), new Map()];
  for (const e of events) {
    if (e.kind === "done") declared.add(e.peer);
    if (e.kind === "crashed" || e.kind === "restarted") declared.delete(e.peer);
    if (e.kind === "progress") unmet.set(`${e.peer} ${e.name}`, e.value < e.goal && e.peer);
  }
  return [...declared].filter((peer) => ![...unmet.values()].includes(peer)).length;
}

async function doneCount(lab) {
  const { link, trace } = await simulate(lab, "dht", { peers: 6, operations: 4 }, 1);
  const last = trace.findLast((e) => e.kind === "progress").t;
  for (const t of [0.3, last - 1e-6, last]) {
    await lab.load(`#/run/${link}?t=${t}`);
    const expected = done(trace.filter((e) => e.t <= t));
    await holds(`${expected} of 6 peers are done at ${t} s`, async () => {
      return (await lab.text("run-done")).startsWith(`${expected}/6 done`);
    });
  }
  await holds("the target marker is at the last progress event", async () => {
    return (await lab.number("mark-target", "t")) === last;
  });
}

/** Returns the `[peer, message count]` rows of the inspector's list with this title. */
const partners = (page, title) =>
  page
    .locator(".partners", { hasText: title })
    .locator("li")
    .evaluateAll((rows) =>
      rows.map((row) => [...row.querySelectorAll("button")].map((it) => Number(it.textContent))),
    );

async function deliveries(lab) {
  const { page } = lab;
  const { link, trace } = await simulate(lab, "election", {}, 1);
  const { peer, t: crashed } = trace.find((e) => e.kind === "crashed");
  const t = crashed + 0.9;
  const seen = trace.filter((e) => e.t <= t);
  await lab.load(`#/run/${link}?t=${t}&peer=${peer}`);
  for (const [title, kind] of [
    ["Received from", "delivered"],
    ["Sent to", "sent"],
  ])
    await holds(`"${title}" of a crashed peer counts ${kind} messages`, async () => {
      const own = seen.filter((e) => e.peer === peer && e.kind === kind);
      const shown = await partners(page, title);
      const agrees = ([other, n]) => own.filter((e) => e.other === other).length === n;
      return shown.reduce((sum, [, n]) => sum + n, 0) === own.length && shown.every(agrees);
    });
  await holds("a crashed peer has no role", async () => {
    return (await lab.attribute(`peer-${peer}`, "caption")) === "crashed";
  });
  await holds("the legend counts messages by kind", async () => {
    const entries = await page.locator('[aria-label="Message kinds"] button').all();
    for (const entry of entries) {
      const name = await entry.locator(".legend-name").textContent();
      const sent = count(
        seen.filter((e) => e.name === name),
        "sent",
      );
      if (!(await entry.getAttribute("title")).startsWith(`${sent} message`)) return false;
    }
    return entries.length >= 3;
  });
  await lab.load(`#/run/${link}`);
  await holds("event and handler-call counts match the trace", async () => {
    const calls = ["started", "restarted", "delivered", "timer"].map((kind) => count(trace, kind));
    const shown = digits(await lab.text("handler-calls"));
    return (await cursorOf(page)).of === trace.length && shown === calls.reduce((a, b) => a + b);
  });
  await holds("the side panel shows the run's experiment", async () => {
    return (await page.inputValue(id("experiment"))) === "election";
  });
}

async function colours(lab) {
  const shown = async (values) => {
    const { link, trace } = await simulate(lab, "ring", { peers: 6, lookups: "2", ...values }, 1);
    const kinds = new Set(trace.filter((e) => e.kind === "sent").map((e) => e.name));
    await lab.load(`#/run/${link}`);
    const entries = lab.page.locator('[aria-label="Message kinds"] button');
    await until(async () => (await entries.count()) === kinds.size);
    return entries.evaluateAll((all) =>
      all.map((it) => [it.children[1].textContent, it.children[0].style.background]),
    );
  };
  const [first, second] = [await shown({}), await shown({ bootstrap_peers: 1, think: "5s" })];
  const colour = new Map(first);
  const moved = second.filter(([name], i) => colour.has(name) && first[i]?.[0] !== name);
  await holds(
    "message kinds keep their colours across different runs",
    async () => {
      return moved.length > 0 && moved.every(([name, now]) => colour.get(name) === now);
    },
    0,
  );
}

async function spread(lab) {
  const values = {
    peers: 21_000,
    degree: 2,
    messages: "1 if peerid == 1 else 0",
    anti_entropy: false,
  };
  const { link, trace } = await simulate(lab, "flood", values, 1, { time_limit_s: 0.5 });
  await lab.load(`#/run/${link}/graph`);
  const reached = trace.filter((e) => e.kind === "progress" && e.value > 0).length;
  await holds(`a large run shows that ${reached} peers were reached`, async () => {
    return reached > 10 && (await lab.number("spread", "reached")) === reached;
  });
  await lab.picture("spread");
}

async function permalink(lab, server) {
  await lab.load("#/");
  await lab.click("more-experiments");
  await lab.click("experiment-election");
  await lab.page.selectOption(id("run-speed"), "max");
  await holds("the run completes", () => lab.is("run-outcome", /^Completed/));
  const link = runInAddress(lab.page);
  const context = lab.page.context();
  await lab.page.close();
  await server.stop();
  const second = await startLab();
  try {
    lab.page = await context.newPage();
    await lab.page.goto(`${second.url}#/run/${link}/graph`);
    await holds("the run's URL still works after the lab restarts", async () => {
      return (
        (await lab.page.textContent(".run-title strong")) === "Leader election" &&
        lab.is("run-outcome", /^Completed/)
      );
    });
    await lab.page.close();
  } finally {
    await second.stop();
  }
}

await finish(() =>
  visit(async (lab, { server }) => {
    for (const part of [doneCount, deliveries, colours, spread, permalink]) await part(lab, server);
  }),
);

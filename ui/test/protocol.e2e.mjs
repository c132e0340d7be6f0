// Checks protocol-specific views against the trace, and that each takes only a few clicks to open.

import { cpSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { byId, simulate } from "./oracle.mjs";
import { cursorOf, recordingOf, setDetails } from "./runs.mjs";
import { experiments } from "./sandbox.mjs";
import { finish, holds, id, until } from "./steps.mjs";
import { visit } from "./visit.mjs";

const EXAMPLES = fileURLToPath(new URL("../../examples/python/", import.meta.url));

const notes = (trace, name, t = Infinity) =>
  trace.filter((e) => e.kind === "note" && e.name === name && e.t <= t);

/** Maps each peer to the fields of its latest `name` note at time `t`. */
const latest = (trace, name, t) =>
  new Map(notes(trace, name, t).map((e) => [e.peer, e.text.split("\t")]));

/** Reads the replicated logs from the page. */
const logsShown = (page) =>
  page.evaluate(() => ({
    diverge: document.querySelector('[data-testid="logs-diverge"]')?.textContent,
    rows: [...document.querySelectorAll('[data-testid="logs"] tbody tr')].map((row) => ({
      peer: Number(row.dataset.testid.slice("log-".length)),
      role: row.querySelector(".role").textContent,
      commit: Number(row.querySelector(".commit").textContent),
      last: Number(row.dataset.last),
      diverging: [...row.querySelectorAll("td.diverges")].map((cell) => cell.textContent),
    })),
  }));

const isLeader = (row) => row.role.startsWith("leader");
const termOf = (row) => Number(/term (\d+)/.exec(row.role)[1]);

/** Checks that three clicks (experiment, leader, Isolate) isolate the leader of a live Raft run. */
async function raft(lab) {
  const { page } = lab;
  // The experiment's faults begin after 2 s and would race with the clicks on a busy machine, so
  // disable them and slow the run down. Setting `nemesis` overrides the scheduled partition.
  const values = { crashes: 0, lose_disk: false, nemesis: "1ms" };
  await page.route("**/api/runs", (route) => {
    const order = route.request().postDataJSON();
    return route.continue(order ? { postData: { ...order, values, speed: "0.3" } } : {});
  });
  await lab.click("experiment-raft");
  const old = await until(async () => (await logsShown(page)).rows.find(isLeader));
  await page.click(`${id(`log-${old.peer}`)} button`);
  await lab.click("isolate");
  const isNewLeader = (row) => isLeader(row) && row.peer !== old.peer && row.diverging.length > 0;
  const { rows, diverge } = await until(async () => {
    const shown = await logsShown(page);
    return shown.diverge && shown.rows.some(isNewLeader) && shown;
  });
  await lab.picture("raft-isolated");
  await lab.darkPicture("raft-isolated");
  const leader = rows.find(isNewLeader);
  const once = (what, passed) => holds(what, async () => passed, 0);
  await once("another peer becomes leader in a later term", termOf(leader) > termOf(old));
  const [oldLog, newLog] = [old, leader].map((of) => rows.find((row) => row.peer === of.peer));
  await once(
    "the old leader's divergent entry has its own term, and the new leader's has a later one",
    oldLog.diverging[0] === String(termOf(old)) && Number(newLog.diverging[0]) > termOf(old),
  );
  await once("the divergent entries are uncommitted", oldLog.commit < Number(/\d+/.exec(diverge)));
  await page.locator(id("heal-shown")).first().click();
  await holds(
    "the logs converge after the partition heals",
    async () => !(await lab.seen("logs-diverge")),
  );
  await page.selectOption(id("run-speed"), "max");
  await holds("the run completes at full speed", () => lab.is("run-outcome", /^Completed/));

  const trace = await recordingOf(page);
  const elected = notes(trace, "role").find((e) => e.text === `leader\tterm ${termOf(leader)}`);
  await once("the new leader matches the trace", elected.peer === leader.peer);
  const t = elected.t + 0.2;
  await setDetails(page, { t: String(t), peer: null });
  await holds("each log's commit index and length match the trace", async () => {
    const [logs, { rows }] = [latest(trace, "log", t), await logsShown(page)];
    const agrees = ({ peer, commit, last }) => {
      const [, first, committed, ...runs] = logs.get(peer);
      const length = runs.reduce((sum, run) => sum + Number.parseInt(run, 10), 0);
      return commit === Number(committed) && last === Number(first) + length - 1;
    };
    return (
      (await cursorOf(page)).t === Number(t.toFixed(9)) && rows.length === 5 && rows.every(agrees)
    );
  });
  await holds("requests are not listed as faults", async () => {
    return (await lab.is("plan-requests", /request/)) && !(await lab.is("faults", /request/));
  });
}

/** Checks that two clicks, on the experiment and on an operation, show the hops of a lookup. */
async function lookup(lab) {
  const { page } = lab;
  await lab.click("experiment-dht");
  const operation = page.locator(id("operation")).filter({ hasText: "took" }).first();
  const event = await operation.getAttribute("data-event");
  await page.click(`${id("operation")}[data-event="${event}"]`);
  await holds("the inspector shows the operation", () =>
    lab.is("event-operation", /^#\d+ (get|put) /),
  );
  await holds(
    "the operation's hops are drawn",
    async () => (await lab.number("graph-hops", "hops")) >= 2,
  );
  await lab.picture("dht-lookup");
  const [hops, key] = [
    await lab.number("graph-hops", "hops"),
    await lab.number("graph-key", "key"),
  ];
  await lab.click("stop");
  const trace = await recordingOf(page);
  const known = byId(trace);
  const end = known.get(event);
  const begin = notes(trace, "invoked").find((e) => e.peer === end.peer && e.value === end.value);
  let messages = 0;
  for (let at = end; at.id !== begin.cause; at = known.get(at.cause))
    if (at.kind === "delivered" && at.peer !== at.other) messages += 1;
  await holds("the operation's hop count matches the trace", async () => hops === messages, 0);
  await holds(
    "the operation's key is drawn on the ring",
    async () => key === Number(begin.text.split("\t")[1]),
    0,
  );
  await holds("all operations are counted", async () => {
    return (await lab.number("operations-total", "total")) === notes(trace, "invoked").length;
  });
}

async function membership(lab) {
  const { link, trace } = await simulate(lab, "swim", { peers: 16 }, 1);
  const t = notes(trace, "matrix").find((e) => e.text.endsWith("suspect")).t + 0.5;
  await lab.load(`#/run/${link}?t=${t}`);
  const cells = new Map();
  for (const e of trace.filter((e) => e.t <= t)) {
    const [, other, value] = e.text.split("\t");
    if (e.name === "matrix") cells.set(`${e.peer} ${other}`, value);
    if (e.kind === "crashed" || e.kind === "stopped")
      for (const key of cells.keys()) if (key.startsWith(`${e.peer} `)) cells.delete(key);
  }
  for (const value of ["alive", "suspect"])
    await holds(`the matrix's count of "${value}" matches the trace`, async () => {
      const count = [...cells.values()].filter((it) => it === value).length;
      return count > 0 && (await lab.number(`matrix-${value}`, "count")) === count;
    });
  const fill = (value) => lab.page.getAttribute(`.matrix [data-value="${value}"]`, "fill");
  await holds("alive is green and suspect is amber", async () => {
    return (await fill("alive")) === "#009e73" && (await fill("suspect")) === "#e69f00";
  });
  await lab.picture("membership");
}

async function python(lab) {
  for (const file of ["abd.star", "abd.py"]) cpSync(join(EXAMPLES, file), join(experiments, file));
  const { link, trace } = await simulate(lab, "abd", {}, 1);
  await lab.load(`#/run/${link}?peer=2`);
  const [, detail] = latest(trace, "role").get(2);
  await holds("a Python peer shows its role", async () => (await lab.text("role")) === detail);
  await lab.click("request");
  await holds("a Python peer lists its requests", () => lab.is("requests", /write 5.*read/));
  await lab.picture("python-published");
}

await finish(() =>
  visit(async (lab, { open }) => {
    await raft(lab);
    await lab.page.context().close();
    const fresh = await open();
    for (const part of [lookup, membership, python]) await part(fresh);
  }),
);

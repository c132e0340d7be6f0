// Checks a simulated store's replicas view against the recording, and follows a manual update across replicas.

import { simulate, startRun } from "./oracle.mjs";
import { addExperiment, full } from "./sandbox.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** A store with no clients and effectively no periodic gossip, so that no check races with gossip. */
const MANUAL = `experiment(
    title = "Manual gossip",
    about = "Three replicas and two front ends.",
    protocol = "store",
    parameters = [
        count("peers", 5, help = "Number of peers"),
        count("replicas", 3, help = "Number of replicas"),
        span("gossip_every", "10m", help = "Mean time between gossip messages"),
        count("clients", 0, help = "Synthetic clients at each front end"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    stop = time_limit("10m"),
)
`;

const HELD = "replica timestamp ";
const EXECUTED = "value timestamp ";

async function open(lab, run, query = "") {
  await lab.page.evaluate((hash) => {
    location.hash = hash;
  }, `#/run/${run.id}/replicas${query}`);
}

/** Returns each peer's latest measurements at time `t`, by name. */
function measuredAt(trace, t) {
  const of = new Map();
  for (const event of trace) {
    if (event.ns > Math.round(t * 1e9)) continue;
    if (event.kind === "started" || event.kind === "restarted") of.set(event.peer, new Map());
    if (event.kind === "measured") of.get(event.peer).set(event.name, event.value);
  }
  return of;
}

/** Returns the keys of all update streams in the trace, in the order that the UI shows them. */
function streamsOf(trace) {
  const names = trace.filter((e) => e.kind === "measured").map((e) => e.name);
  const slots = names.flatMap((name) =>
    [HELD, EXECUTED].filter((prefix) => name.startsWith(prefix)).map((p) => name.slice(p.length)),
  );
  const order = (slot) => (slot === "F" ? Number.POSITIVE_INFINITY : Number(slot.split(".")[0]));
  return [...new Set(slots)].sort((a, b) => order(a) - order(b) || (a < b ? -1 : 1));
}

/** Returns the expected rows at time `t`, omitting empty and retired streams. */
function rowsAt(trace, t) {
  const now = measuredAt(trace, t);
  const all = [...now.values()];
  const slots = streamsOf(trace).filter(
    (slot) =>
      all.some((m) => m.get(HELD + slot) > 0 || m.get(EXECUTED + slot) > 0) &&
      !all.some((m) => m.get(HELD + slot) === 0),
  );
  const replicas = [...now].filter(([, measured]) => measured.has("log"));
  return replicas.map(([peer, measured]) => ({
    peer,
    held: slots.map((slot) => measured.get(HELD + slot) ?? 0).join(),
    executed: slots.map((slot) => measured.get(EXECUTED + slot) ?? 0).join(),
    log: String(measured.get("log")),
    calls: String(measured.get("calls")),
  }));
}

const shown = (lab) =>
  lab.page.locator(".replica-row").evaluateAll((rows) =>
    rows.map(({ dataset }) => {
      const { testid, held, executed, log, calls } = dataset;
      return { peer: Number(testid.replace("replica-", "")), held, executed, log, calls };
    }),
  );

async function agrees(lab, trace, t) {
  const expected = rowsAt(trace, t).sort((a, b) => a.peer - b.peer);
  return expected.length > 0 && JSON.stringify(await shown(lab)) === JSON.stringify(expected);
}

async function bars(lab, run) {
  await open(lab, run);
  await holds("every bar matches the recording at the end", () =>
    agrees(lab, run.trace, Number.MAX_SAFE_INTEGER / 1e9),
  );
  await holds("the summary says that all replicas have executed all updates", () =>
    lab.is("replicas-words", /\d+ updates, executed at all 3 replicas/),
  );
  await lab.picture("replicas-end");
  const moments = run.trace.filter((e) => e.kind === "measured" && e.name.startsWith(HELD));
  for (const share of full ? [0.15, 0.4, 0.65, 0.9] : [0.4]) {
    const { t } = moments[Math.floor(moments.length * share)];
    await open(lab, run, `?t=${t}`);
    await holds(`every bar matches the recording at ${t.toFixed(6)} s`, () =>
      agrees(lab, run.trace, t),
    );
  }
  await lab.picture("replicas-past");
}

/** Checks that an update appears at one replica first, and later at the others. */
async function propagation(lab, run) {
  const { trace } = run;
  const taken = trace.filter((e) => e.kind === "measured" && e.name === `${HELD}1`);
  const first = taken.find((e) => e.peer === 1 && e.value === 1);
  const last = ["2", "3"].map((peer) => taken.find((e) => String(e.peer) === peer && e.value >= 1));
  const convergedAt = Math.max(...last.map((e) => e.t));
  const bar = (peer) => lab.page.locator(`${id(`replica-${peer}`)} .replica-bar`).first();
  const width = (peer, part) =>
    bar(peer).evaluate((at, part) => {
      const of = at.querySelector(`.${part}`).getBoundingClientRect().width;
      return of / at.getBoundingClientRect().width;
    }, part);
  await open(lab, run, `?t=${first.t}`);
  await holds("the first update is only at replica 1", async () => {
    const full = [await width(1, "executed"), await width(2, "held"), await width(3, "held")];
    return full[0] > 0.99 && full[1] < 0.01 && full[2] < 0.01;
  });
  await holds("the summary names the replicas that lack the update", () =>
    lab.is("replicas-words", /replica 2 is missing 1; replica 3 is missing [12]/),
  );
  await holds("the bar's accessible label reports the missing update", async () =>
    /Replica 2, updates from replica 1: received 0 of 1/.test(
      await bar(2).getAttribute("aria-label"),
    ),
  );
  await lab.picture("replicas-travels");
  await open(lab, run, `?t=${convergedAt}`);
  await holds(`all replicas have the update at ${convergedAt.toFixed(6)} s`, async () => {
    const rows = await shown(lab);
    return rows.length === 3 && rows.every(({ held }) => Number(held.split(",")[0]) >= 1);
  });
}

async function selection(lab, run) {
  await open(lab, run);
  await lab.page
    .locator(`${id("replica-2")} .replica-bar`)
    .first()
    .click();
  await holds("a click on a bar selects its replica", async () => /peer=2/.test(lab.page.url()));
  await lab.page.locator(`${id("replica-3")} button`).focus();
  await lab.page.keyboard.press("Enter");
  await holds("Enter on a replica's name selects it", async () => /peer=3/.test(lab.page.url()));
  await lab.picture("replicas-selected");
  await lab.page.keyboard.press("6");
  await lab.page.keyboard.press("7");
  await holds("pressing 7 opens the replicas view", async () => /\/replicas/.test(lab.page.url()));
  await lab.click("follow-update");
  await holds("updates are found in the space-time diagram", async () => {
    const url = new URL(lab.page.url());
    const found = await lab.page.locator(id("found")).textContent();
    return /spacetime\?.*find=sent\+update/.test(url.hash) && /update/.test(found);
  });
  await lab.picture("replicas-follow");
}

/** Crashed and paused replicas are marked, and keep their last reported values. */
async function faultyReplicas(lab, run) {
  const at = async (t, peer, status) => {
    await open(lab, run, `?t=${t}`);
    await holds(
      `at ${t} s replica ${peer} is ${status}`,
      async () =>
        (await lab.attribute(`replica-${peer}`, "status")) === status &&
        (await lab.text(`replica-${peer}`)).includes(status),
    );
  };
  await at(2.5, 2, "crashed");
  await holds("a crashed replica's last state is still shown", () => agrees(lab, run.trace, 2.5));
  await lab.picture("replicas-crashed");
  await at(8.5, 3, "paused");
  await at(12, 2, "up");
}

/** In a live run, a manual update reaches the other replicas only after gossip. */
async function manualGossip(lab) {
  addExperiment("manual", MANUAL);
  const run = await startRun(lab, { experiment: "manual", values: {}, seed: 5, speed: "1" });
  await open(lab, { id: run });
  await holds("a live run shows its replicas", async () => (await shown(lab)).length === 3);
  const request = async (peer, text) => {
    await lab.page.selectOption(id("asking-peer"), String(peer));
    await lab.fill("asking-text", text);
    await lab.click("asking-apply");
  };
  await request(4, "set x 5");
  const first = (of) => Number(of.held.split(",")[0]);
  await holds("an update reaches its front end's replica first", async () => {
    const [one, two] = await shown(lab);
    return first(one) >= 1 && (first(two) || 0) < first(one);
  });
  await request(5, "get x");
  await holds("the other front end's replica does not have the update yet", () =>
    lab.is("answers", /peer 5 returned nothing/),
  );
  await lab.picture("replicas-asked");
  await request(1, "gossip");
  await holds("all replicas have the update after gossip", async () => {
    const rows = await shown(lab);
    return rows.length === 3 && rows.every((row) => first(row) >= 1);
  });
  await request(5, "get x");
  await holds("the other front end reads the value after gossip", () =>
    lab.is("answers", /peer 5 returned "5"/),
  );
  await request(3, "offline");
  await holds(
    "a replica that is set offline is shown as offline",
    async () =>
      (await lab.attribute("replica-3", "service")) === "offline" &&
      (await lab.is("replica-3", /offline/)),
  );
  await lab.picture("replicas-offline");
}

async function withoutStore(lab, run) {
  await lab.page.evaluate((hash) => {
    location.hash = hash;
  }, `#/run/${run.id}/graph`);
  await holds("a flood has no replicas tab", async () => {
    const tabs = await lab.page.locator(".views .tab").allTextContents();
    return tabs.includes("Log") && !tabs.includes("Replicas");
  });
  await open(lab, run);
  await holds("the replicas view explains that the run has no replicas", () =>
    lab.is("no-replicas", /No peer in this run/),
  );
}

async function main() {
  await visit(async (lab) => {
    const store = await simulate(lab, "store", { calls: 20, gossip_every: "700ms" }, 3);
    const faults = await simulate(lab, "store-faults", { calls: 60 }, 3);
    const flood = await simulate(lab, "flood", { peers: 5 }, 3);
    for (const part of [bars, propagation, selection]) await part(lab, store);
    await faultyReplicas(lab, faults);
    await manualGossip(lab);
    await withoutStore(lab, flood);
    if (!full) return;
    await lab.page.emulateMedia({ colorScheme: "dark" });
    await lab.page.setViewportSize({ width: 1920, height: 1080 });
    await open(lab, faults, "?t=5.5&peer=2");
    await holds("the bars also match in the dark theme", () => agrees(lab, faults.trace, 5.5));
    await lab.picture("replicas-1920-dark");
  });
}

await finish(main);

// The statechart view: its states, counts and transitions, checked against the recording.

import { simulate, statesAt } from "./oracle.mjs";
import { addressSettled } from "./runs.mjs";
import { full } from "./sandbox.mjs";
import { finish, holds, id, until } from "./steps.mjs";
import { visit } from "./visit.mjs";

async function open(lab, run, query = "") {
  await lab.page.evaluate((hash) => {
    location.hash = hash;
  }, `#/run/${run.id}/states${query}`);
  await addressSettled(lab.page);
}

/** Counts the peers in each state at time `t`. */
function counts(trace, t) {
  const of = new Map();
  for (const states of statesAt(trace, t).values())
    for (const state of states) of.set(state, (of.get(state) ?? 0) + 1);
  return of;
}

/** Counts the transitions. A transition is a state exit and a state entry with the same cause. */
function transitions(trace) {
  const of = new Map();
  const left = new Map();
  for (const event of trace) {
    const activation = `${event.peer} ${event.community} ${event.cause}`;
    if (event.kind === "exited") left.set(activation, event.name);
    if (event.kind !== "entered" || !left.has(activation)) continue;
    const key = `${left.get(activation)} ${event.name}`;
    of.set(key, (of.get(key) ?? 0) + 1);
  }
  return of;
}

const countShown = (lab, state) => lab.number(`state-${state}`, "count");

async function statesAndTransitions(lab, run) {
  await open(lab, run);
  const names = [...new Set(run.trace.filter((e) => e.kind === "entered").map((e) => e.name))];
  await holds(`the chart has the states ${names.join(", ")}`, async () => {
    for (const name of names) if (!(await lab.seen(`state-${name}`))) return false;
    return names.length > 1;
  });
  const end = counts(run.trace, Number.POSITIVE_INFINITY);
  await holds("the final state counts match the trace", async () => {
    for (const name of names)
      if ((await countShown(lab, name)) !== (end.get(name) ?? 0)) return false;
    return true;
  });
  const expected = transitions(run.trace);
  await holds(`all ${expected.size} transitions have the expected counts`, async () => {
    for (const [key, count] of expected) {
      const [from, to] = key.split(" ");
      if ((await lab.number(`transition-${from}-${to}`, "count")) !== count) return false;
    }
    return expected.size > 0;
  });
  await lab.picture("states");
}

async function earlierTimes(lab, run) {
  const changes = run.trace.filter((e) => e.kind === "entered" && e.t > 0);
  for (const share of full ? [0.2, 0.5, 0.8] : [0.2]) {
    const { t } = changes[Math.floor(changes.length * share)];
    const now = counts(run.trace, t);
    await open(lab, run, `?t=${t}`);
    await holds(`at ${t.toFixed(6)} s the counts are ${[...now].join(" ")}`, async () => {
      for (const [name, count] of now) if ((await countShown(lab, name)) !== count) return false;
      return true;
    });
  }
}

async function selectedPeer(lab, run) {
  await open(lab, run);
  const [peer, states] = [...statesAt(run.trace, Number.POSITIVE_INFINITY)].find(
    ([, s]) => s.length > 0,
  );
  await lab.page.selectOption(id("states-peer"), String(peer));
  await holds(`peer ${peer} is in ${states.join(" and ")}`, async () => {
    const lit = await lab.page
      .locator('.chart-state[data-active="true"]')
      .evaluateAll((all) => all.map((e) => e.dataset.testid.replace("state-", "")));
    return String(lit.sort()) === String([...states].sort());
  });
  await lab.picture("states-peer");
}

async function flashes(lab, run) {
  const entered = run.trace.findLast((e) => e.kind === "entered" && e.t > 0);
  await open(lab, run, `?t=${entered.t - 1e-6}`);
  await holds(
    "the cursor is before the transition",
    async () => (await lab.number("cursor", "t")) < entered.t,
  );
  await addressSettled(lab.page);
  await until(async () => (await lab.page.locator(".chart-arrow.lit").count()) === 0);
  // The arrow is highlighted only briefly, so use a `MutationObserver` instead of polling.
  await lab.page.evaluate(() => {
    new MutationObserver(() => {
      globalThis.wasLit ||= document.querySelector(".chart-arrow.lit") !== null;
    }).observe(document.body, { subtree: true, childList: true, attributes: true });
  });
  // At full speed, a busy machine passes more events in one frame than the view looks at.
  await lab.page.selectOption(id("play-speed"), "0.01");
  await lab.click("play");
  await holds("playing through a transition highlights its arrow", () =>
    lab.page.evaluate(() => globalThis.wasLit),
  );
}

async function withoutStates(lab, run) {
  await open(lab, run);
  await holds("the view explains that the run has no states", () =>
    lab.is("no-states", /has reported a state/),
  );
  await lab.picture("states-none");
}

async function tests(lab) {
  const election = await simulate(lab, "election", {}, 3);
  for (const part of [statesAndTransitions, earlierTimes, selectedPeer, flashes])
    await part(lab, election);
  await lab.darkPicture("states");
  await withoutStates(lab, await simulate(lab, "flood", { peers: 5 }, 3));
}

await finish(() => visit(tests));

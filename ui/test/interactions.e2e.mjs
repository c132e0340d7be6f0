// Checks branches with changed parameters, requests to peers and unrecorded runs against run.json and the trace.

import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { byId, eventsOf } from "./oracle.mjs";
import { dragTo, openRun, release, seekTo, setDetails, startHeld } from "./runs.mjs";
import { runs } from "./sandbox.mjs";
import { finish, holds, id } from "./steps.mjs";
import { BAD_REQUEST, visit } from "./visit.mjs";

const completed = (lab) => async () =>
  (await lab.attribute("run-outcome", "outcome")) === "completed";
const runJson = (run) =>
  JSON.parse(readFileSync(join(runs, basename(run.folder), "run.json"), "utf8"));
/** Converts a duration with one rounding, like an event's `t`, so that equal times compare equal. */
const seconds = ({ secs, nanos }) => (secs * 1e9 + nanos) / 1e9;

async function start(lab, { messages, speed, record = true }) {
  const { page } = lab;
  await lab.choose("flood");
  await lab.fill("param-peers", "6");
  await lab.fill("param-messages", String(messages));
  await page.selectOption(id("speed"), speed);
  if (!(await page.isVisible(id("record")))) await page.click("details.more summary");
  await page.locator(id("record")).setChecked(record);
  await lab.run();
}

/** Returns when each Create timer was set and how long it took to fire, in seconds. */
function creations(events) {
  const known = byId(events);
  const timers = events.filter((e) => e.kind === "timer" && e.name === "Create");
  return timers
    .map((e) => ({ set: known.get(e.cause)?.t, took: e.t - known.get(e.cause)?.t }))
    .filter(({ set, took }) => set !== undefined && took > 0);
}

/** A branch with a changed parameter equals its parent up to the branch point, then uses the new value. */
async function parameters(lab) {
  const { page } = lab;
  await start(lab, { messages: 20, speed: "max" });
  await holds("the parent run completes", completed(lab));
  const parent = await openRun(page);
  const { t } = await seekTo(page, 0.4);
  await lab.click("branch-here");
  await page.click(`${id("branch")} summary`);
  await holds("the dialog shows the parent's parameter values", async () => {
    return (await page.inputValue(id("branch-create_every"))) === "20ms";
  });
  await holds("the dialog omits the number of peers, which cannot change", async () => {
    return (await page.locator(id("branch-peers")).count()) === 0;
  });
  await page.selectOption(id("branch-speed"), "max");
  await lab.fill("branch-create_every", "soon");
  await lab.click("branch-start");
  await holds("an invalid value is reported with its parameter's name", () =>
    lab.is("branch-error", /create.every/),
  );
  await lab.picture("hands-branch-wrong");
  await lab.fill("branch-create_every", "100ms");
  await lab.picture("hands-branch-parameters");
  await lab.click("branch-start");
  await holds("a branch opens", async () => {
    return (
      (await openRun(page)).id !== parent.id && (await lab.attribute("parent", "run")) !== null
    );
  });
  await holds("the branch completes", async () => (await openRun(page)).outcome === "completed");
  const branch = await openRun(page);
  const { plan, parent: of } = runJson(branch);
  await holds("run.json records the parameter change at the branch point", async () => {
    const [{ at, fault }] = plan.faults;
    const value = fault.set.parameters.create_every.span;
    return (
      plan.faults.length === 1 &&
      Object.keys(fault.set.parameters).length === 1 &&
      Math.abs(seconds(at) - t) < 1e-6 &&
      seconds(value) === 0.1 &&
      of.run === basename(parent.folder)
    );
  });
  const [before, after] = [eventsOf(basename(parent.folder)), eventsOf(basename(branch.folder))];
  await holds("the traces are equal up to the branch point", async () => {
    const lines = (events) =>
      events
        .filter((e) => e.t < t - 1e-9)
        .map((e) => `${e.ns} ${e.id} ${e.kind} ${e.name}`)
        .sort()
        .join("\n");
    return lines(before) === lines(after) && lines(before).length > 1000;
  });
  await holds("the branch uses the new 100 ms message interval", async () => {
    const late = (events) => creations(events).filter(({ set }) => set >= t);
    const is = (wanted) => (one) => Math.abs(one.took - wanted) < 1e-9;
    return (
      late(before).length > 10 &&
      late(before).every(is(0.02)) &&
      late(after).length > 10 &&
      late(after).every(is(0.1))
    );
  });
  await holds("the run's panel lists the change", () =>
    lab.is("plan", /create_every is now 100 ms/),
  );
  await lab.picture("hands-branch-run");
}

async function requests(lab) {
  const { page } = lab;
  await startHeld(lab, 6);
  await setDetails(page, { peer: "2" });
  await holds("a peer of a live run accepts requests", async () => {
    return (await lab.attribute("breaking", "can")) === "inject";
  });
  await lab.click("request");
  await lab.click("request-apply");
  await holds("an empty request is rejected", async () => {
    return (await page.locator(`${id("request-form")} [role="alert"]`).count()) === 1;
  });
  await lab.fill("request-text", "sing");
  await lab.picture("hands-ask");
  await lab.click("request-apply");
  await holds("an unknown request is refused", () => lab.is("toast", /sing/));
  if (!(await lab.seen("request-form"))) await lab.click("request");
  await lab.fill("request-text", "sync");
  await lab.click("request-apply");
  await holds("a known request is sent", () => lab.is("toast", /peer 2 .*asked.*sync/));
  await lab.picture("hands-asked");
  await release(lab, 6);
  await holds("the run completes", completed(lab));
  const run = await openRun(page);
  const { plan, by_hand } = runJson(run);
  const { at, fault } = plan.faults[1];
  await holds("run.json records only the valid request", async () => {
    const { peers, text } = fault.request;
    return (
      plan.faults.length === 3 && by_hand === 2 && String(peers.numbers) === "2" && text === "sync"
    );
  });
  const events = eventsOf(basename(run.folder));
  await holds("the request makes peer 2 sync with all neighbors", async () => {
    const requestedAt = seconds(at);
    const compares = events.filter(
      (e) => e.kind === "sent" && e.name === "compare" && e.peer === 2,
    );
    const then = compares.filter((e) => e.t >= requestedAt && e.t < requestedAt + 0.005);
    return new Set(then.map((e) => e.other)).size === 5;
  });
}

async function unrecorded(lab) {
  const { page } = lab;
  const before = readdirSync(runs).length;
  await start(lab, { messages: 5, speed: "max", record: false });
  await holds("a run without a recording completes", completed(lab));
  const run = await openRun(page);
  await holds("an unrecorded run creates no directory", async () => {
    return run.folder === null && readdirSync(runs).length === before;
  });
  await holds("the timeline says that the run cannot be rewound", () =>
    lab.is("band", /has no recording, so it cannot be rewound/),
  );
  await holds("an unrecorded run shows message totals", async () => {
    return (await lab.number("messages-sent", "value")) === run.messages.sent;
  });
  await holds("the playback controls are disabled", async () => {
    const slider = page.locator(`${id("timeline")} [role="slider"]`);
    const buttons = ["step-back", "play", "step-forward", "live"].map((name) =>
      page.locator(id(name)).isDisabled(),
    );
    return (
      (await slider.getAttribute("aria-disabled")) === "true" &&
      (await Promise.all(buttons)).every(Boolean)
    );
  });
  await dragTo(page, 0.3);
  await holds("the cursor cannot be dragged", async () => {
    return (await lab.attribute("cursor", "live")) !== "false" && !/[?&]t=/.test(page.url());
  });
  await holds("an unrecorded run shows target progress", async () => {
    const text = (await lab.text("peer-3")) ?? "";
    return text.includes(`messages: ${5 * 6}/${5 * 6}`);
  });
  await lab.picture("hands-unrecorded");
}

async function main() {
  await visit(
    async (lab) => {
      for (const part of [parameters, requests, unrecorded]) await part(lab);
    },
    { expected: BAD_REQUEST },
  );
}

await finish(main);

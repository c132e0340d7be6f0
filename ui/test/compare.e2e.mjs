// Comparing runs: the first divergence, the totals and the shared timeline, checked against the traces.

import { simulate } from "./oracle.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** Returns the index of the first event whose visible fields differ. */
function firstDifference(left, right) {
  const keyOf = (e) =>
    JSON.stringify([e.ns, e.id, e.kind, e.other, e.name, e.value, e.bytes, e.text]);
  const many = Math.min(left.length, right.length);
  for (let i = 0; i < many; i++) if (keyOf(left[i]) !== keyOf(right[i])) return i;
  return left.length === right.length ? null : many;
}

const open = (lab, runs) =>
  lab.page.goto(`${lab.origin}/#/compare?runs=${runs.map((r) => r.id).join(",")}`);

async function sameSeed(lab, [one, twin]) {
  await open(lab, [one, twin]);
  await holds("runs with the same seed are identical", () => lab.seen("no-difference"));
}

async function differentSeeds(lab, [one, , other]) {
  await open(lab, [one, other]);
  const [left, right] = [one, other].map((run) => run.trace);
  const at = firstDifference(left, right);
  await holds("the first divergence is at the same index as in the traces", async () => {
    const same = await lab.number("difference", "same");
    console.log(`        ${same} the same on the page, ${at} in the traces`);
    return same === at;
  });
  await holds("both diverging events match the traces", async () => {
    const sides = lab.page.locator(`${id("difference")} [data-side]`);
    const shown = await sides.evaluateAll((list) => list.map((li) => li.dataset["event"]));
    return shown[0] === left[at].id && shown[1] === right[at].id;
  });
  await holds("the totals match the traces", async () => {
    const cells = lab.page.locator(`${id("compare-totals")} tr`, { hasText: /^messages sent/ });
    const values = await cells
      .locator("td")
      .evaluateAll((tds) => tds.map((td) => Number(td.dataset["value"])));
    const sent = [left, right].map((events) => events.filter((e) => e.kind === "sent").length);
    console.log(`        ${values} on the page, ${sent} in the traces`);
    return values[0] === sent[0] && values[1] === sent[1];
  });
  await holds("the run time is the one on the run's page", async () => {
    const row = lab.page.locator(`${id("compare-totals")} tr`, { hasText: /^run time/ });
    return (
      Number(await row.locator("td").first().getAttribute("data-value")) === one.virtual_seconds
    );
  });
  await holds("the comparison begins with the parameters that differ", async () =>
    /^Parameters that differ.*seed78/.test(await lab.page.textContent(`${id("compare")} section`)),
  );
  await lab.picture("compare");
}

async function scrub(lab, [one]) {
  const half = one.virtual_seconds / 2;
  await lab.page.locator(id("compare-scrubber")).evaluate((slider, t) => {
    slider.value = String(t);
    slider.dispatchEvent(new Event("input", { bubbles: true }));
  }, half);
  await holds("the scrubber moves both graphs to the same time", async () => {
    const figures = lab.page.locator(".compare-picture");
    const times = await figures.evaluateAll((list) => list.map((one) => Number(one.dataset["t"])));
    return times.length === 2 && times.every((t) => Math.abs(t - half) < one.virtual_seconds / 100);
  });
  const events = one.trace;
  await holds("the graph shows the peers that were done at the cursor", async () => {
    const done = Number(
      await lab.page.locator(".compare-picture").first().getAttribute("data-done"),
    );
    const t = Number(await lab.page.locator(".compare-picture").first().getAttribute("data-t"));
    return done === events.filter((e) => e.kind === "done" && e.t <= t).length;
  });
  await lab.picture("compare-half");
}

async function differentModes(lab, [one, , , real]) {
  await open(lab, [one, real]);
  await holds("a simulation and real processes are compared peer by peer", () =>
    lab.is("difference", /one peer at a time|identical from the first/),
  );
  await lab.darkPicture("compare-processes");
}

async function tests(lab) {
  const values = { peers: 8, messages: "5" };
  const runs = [];
  for (const seed of [7, 7, 8]) runs.push(await simulate(lab, "flood", values, seed));
  runs.push(await simulate(lab, "flood", values, 7, { as: "processes", speed: "1" }));
  for (const part of [sameSeed, differentSeeds, scrub, differentModes]) await part(lab, runs);
}

await finish(() => visit(tests));

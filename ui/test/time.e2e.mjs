// Checks playback against the recording: the cursor, the page's contents at the cursor, and the inspected state.

import { path } from "./oracle.mjs";
import {
  addressSettled,
  ask,
  cursorOf,
  cursorWhen,
  dragTo,
  openRun,
  press,
  recordingOf,
  runInAddress,
  seekTo,
  setDetails,
  startEndless,
  upTo,
} from "./runs.mjs";
import { full } from "./sandbox.mjs";
import { finish, flush, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

const completed = (lab) => async () =>
  (await lab.attribute("run-outcome", "outcome")) === "completed";

/** Runs the `flood-faults` experiment to completion, and returns its events. */
async function recorded(lab) {
  await lab.choose("flood-faults");
  await lab.fill("param-messages", "3");
  await lab.page.selectOption(id("speed"), "max");
  await lab.run();
  await holds("a run with faults completes", completed(lab));
  const events = await recordingOf(lab.page);
  await holds("the timeline shows the event count", async () => {
    const { of } = await cursorOf(lab.page);
    return of === events.length && of > 1000;
  });
  return events;
}

/** Compares the page's contents with the events up to its cursor. */
async function agrees(lab, events, what) {
  const { t, n } = await cursorOf(lab.page);
  const seen = events.slice(0, n);
  await holds(`${what}: the message count matches the first ${n} events`, async () => {
    const sent = seen.filter((e) => e.kind === "sent").length;
    return (await lab.number("messages-sent", "value")) === sent;
  });
  const progress = new Map();
  const status = new Map();
  for (const event of seen) {
    if (event.kind === "progress") progress.set(event.peer, `${event.value}/${event.goal}`);
    if (event.kind === "crashed") status.set(event.peer, "crashed");
    if (event.kind === "restarted" || event.kind === "started") status.set(event.peer, "up");
  }
  for (const peer of [1, 7, 20])
    await holds(`${what}: peer ${peer} shows its state at that time`, async () => {
      const text = (await lab.text(`peer-${peer}`)) ?? "";
      const expected = progress.get(peer);
      const down = status.get(peer) === "crashed";
      return (!expected || text.includes(expected)) && (!down || /crashed/.test(text));
    });
  return { t, n };
}

/** The cursor can be dragged, and stepped one event at a time. */
async function scrub(lab, events) {
  const { page } = lab;
  await seekTo(page, 0.4);
  await holds("dragging the cursor seeks back", async () => {
    const { t, n, live } = await cursorOf(page);
    return !live && n > 0 && n < events.length && n === upTo(events, t);
  });
  const { n } = await agrees(lab, events, "after a drag");
  await holds("the timeline describes the playback position", () =>
    lab.is("band", /^past[\d.]+ .*s of [\d.]+ s.*event [\d,]+ of [\d,]+/),
  );
  await holds("the timeline shows the event at the cursor", async () => {
    return (await lab.attribute("cursor-event", "event")) === events[n - 1].id;
  });
  await holds("the URL has the cursor time", async () => /[?&]t=[\d.]+/.test(page.url()));
  await lab.picture("time-past");
  await lab.click("step-forward");
  await holds("a step forward advances one event", async () => {
    const now = await cursorOf(page);
    const event = await lab.attribute("cursor-event", "event");
    return now.n === n + 1 && event === events[n].id;
  });
  await lab.click("step-back");
  await lab.click("step-back");
  await holds("two steps back rewind two events", async () => (await cursorOf(page)).n === n - 1);
  await agrees(lab, events, "after steps");
}

/** Timeline marks correspond to recorded events, and a click seeks to them. */
async function marks(lab, events) {
  const { page } = lab;
  for (const [kind, of] of [
    ["crash", "crashed"],
    ["restart", "restarted"],
  ]) {
    const all = events.filter((e) => e.kind === of);
    await holds(`${kind} markers account for ${all.length} events`, async () => {
      const counts = await page
        .locator(id(`mark-${kind}`))
        .evaluateAll((list) => list.map((at) => Number(at.dataset.count)));
      return all.length > 0 && counts.reduce((a, b) => a + b, 0) === all.length;
    });
  }
  await holds("faults have marks", async () => (await page.locator(id("mark-fault")).count()) > 0);
  const first = events.find((e) => e.kind === "crashed");
  await page.locator(id("mark-crash")).first().click();
  await holds("a click on a mark seeks to it", async () => {
    const { t } = await cursorOf(page);
    return Math.abs(t - first.t) < 1e-6;
  });
  await holds("the peer is shown as crashed at that mark", () =>
    lab.is(`peer-${first.peer}`, /crashed/),
  );
  await lab.picture("time-crash");
  const { t } = await cursorOf(page);
  await press(page, "]");
  await holds("pressing ] seeks to the next mark", async () => (await cursorOf(page)).t > t);
  await press(page, "[");
  await holds(
    "pressing [ seeks to the previous mark",
    async () => (await cursorOf(page)).t <= t + 1e-9,
  );
}

async function keys(lab, events) {
  const { page } = lab;
  await press(page, "Home");
  await holds("Home seeks to the start", async () => {
    const { t, n } = await cursorOf(page);
    return t === 0 && n === upTo(events, 0);
  });
  await press(page, "ArrowRight");
  const start = upTo(events, 0);
  await holds("→ steps forward one event", async () => (await cursorOf(page)).n === start + 1);
  await press(page, "ArrowLeft");
  await holds("← steps back one event", async () => (await cursorOf(page)).n === start);
  await press(page, "Shift+ArrowRight");
  await holds("Shift+→ advances about a second", async () => {
    const { t, n } = await cursorOf(page);
    return t > 0.5 && t < 1.5 && n === upTo(events, t);
  });
  await press(page, "End");
  await holds("End seeks to the end", async () => (await cursorOf(page)).n === events.length);
  await holds("the URL omits t at the run's end", async () => !/[?&]t=/.test(page.url()));
}

async function addresses(lab, events) {
  const { page } = lab;
  const last = events.at(-1).t;
  for (const share of full ? [0.03, 0.21, 0.5, 0.77, 0.93] : [0.21, 0.77]) {
    const t = Number((share * last).toFixed(6));
    await setDetails(page, { t: String(t) });
    await holds(`the URL sets the cursor to ${t} s`, async () => {
      const now = await cursorOf(page);
      return Math.abs(now.t - t) < 1e-9 && now.n === upTo(events, t);
    });
  }
  await addressSettled(page);
  const before = await cursorOf(page);
  await page.reload();
  await holds("the cursor position survives a reload", async () => {
    const now = await cursorOf(page);
    return now.n === before.n && Math.abs(now.t - before.t) < 1e-9;
  });
  await agrees(lab, events, "in a fresh page");
}

/** Playback can be started, paused and sped up. */
async function play(lab, events) {
  const { page } = lab;
  await press(page, "Home");
  await cursorWhen(page, ({ t }) => t === 0);
  await page.selectOption(id("play-speed"), "0.1");
  await lab.click("play");
  await holds("playing advances the cursor", async () => (await cursorOf(page)).t > 0.05);
  await lab.picture("time-playing");
  await press(page, " ");
  const still = await cursorWhen(page, ({ speed }) => speed === 0);
  await holds("Space pauses playback", async () => still.speed === 0 && still.n < events.length);
  await holds(
    "the paused cursor's time and event count agree",
    async () => still.n === upTo(events, still.t),
  );
  await page.selectOption(id("play-speed"), "30");
  await press(page, " ");
  await holds("fast playback reaches the end", async () => {
    const { n, speed } = await cursorOf(page);
    return n === events.length && speed === 0;
  });
}

async function state(lab, events) {
  const { page } = lab;
  const run = runInAddress(page);
  const own = events.filter((e) => e.peer === 3 && e.kind === "delivered");
  const event = own[Math.floor(own.length / 2)];
  await setDetails(page, { peer: "3", t: String(event.t) });
  await holds("a peer's state is shown at the cursor", async () => {
    const t = Number(await lab.attribute("peer-state", "t"));
    return Math.abs(t - event.t) < 1e-6;
  });
  const { t } = await cursorOf(page);
  const second = await ask(page, `runs/${encodeURIComponent(run)}/state?peer=3&t=${t}`);
  await holds("every field shown matches the API", async () => {
    const rows = await page
      .locator(`${id("state-tree")} li`)
      .evaluateAll((list) => list.map((at) => [at.dataset.path, at.dataset.value]));
    const fields = new Map(
      second.body.state.fields.map(([name, tree]) => [name, tree.text ?? null]),
    );
    const leaves = rows.filter(([path]) => fields.get(path) != null);
    return leaves.length > 0 && leaves.every(([path, value]) => fields.get(path) === value);
  });
  await lab.picture("time-state");
  const before = await page.locator(id("state-tree")).innerText();
  await press(page, "End");
  await holds("the inspected state updates after seeking to the end", async () => {
    const now = await page.locator(id("state-tree")).innerText();
    return now !== before && (await lab.attribute("peer-state", "t")) !== String(event.t);
  });
  await press(page, "Escape");
  await holds("Esc clears the selection", () => lab.is("inspector-title", /^Run$/));
}

async function event(lab, events) {
  const { page } = lab;
  const delivered = events.filter((e) => e.kind === "delivered");
  const one = delivered[Math.floor(delivered.length / 3)];
  await setDetails(page, { event: one.id, peer: null });
  await holds("an event opens from its URL", async () => {
    return (await lab.attribute("event", "event")) === one.id;
  });
  const chain = path(events, one.id);
  await holds(`the event's causal chain has ${chain.length} steps`, async () => {
    return (await lab.number("why", "steps")) === chain.length;
  });
  const effects = events.filter((e) => e.cause === one.id);
  await holds(`the event has ${effects.length} direct effects`, async () => {
    if (effects.length === 0) return !(await lab.seen("effects"));
    return (await lab.number("effects", "count")) === effects.length;
  });
  await holds("the event's message is decoded", async () => {
    const text = (await page.locator(`${id("message")} .hex`).innerText()) ?? "";
    return /[0-9a-f]{2}/.test(text);
  });
  await lab.picture("time-event");
  if (await lab.seen("go-there")) await lab.click("go-there");
  const n = events.findIndex((e) => e.id === one.id) + 1;
  await holds(
    "the 'Go to event' button seeks to just after the event",
    async () => (await cursorOf(page)).n === n,
  );
  await press(page, "Escape");
}

/** The page shows the last peer to receive the message, the message's path and its arrival time. */
async function lastDelivery(lab) {
  const { page } = lab;
  await lab.choose("flood");
  await lab.fill("param-messages", "1 if peerid == 1 else 0");
  await page.selectOption(id("speed"), "max");
  await lab.run();
  await holds("one message reaches all peers", completed(lab));
  const events = await recordingOf(page);
  const last = events.filter((e) => e.kind === "progress" && e.value === e.goal).at(-1);
  await page.locator(id("mark-target")).click();
  await holds("the target marker seeks to the last peer's completion", async () => {
    return (await lab.attribute("cursor-event", "event")) === last.id;
  });
  await lab.click("cursor-event");
  const chain = path(events, last.id);
  await holds("the causal chain lists its events in order", async () => {
    const shown = await page
      .locator(`${id("why")} [data-event]`)
      .evaluateAll((list) => list.map((at) => at.dataset.event));
    const wanted = chain.slice(0, -1).map((e) => e.id);
    return wanted.length >= 2 && JSON.stringify(shown) === JSON.stringify(wanted.slice(-12));
  });
  await holds("the event shows its time", () => lab.is("event", new RegExp(last.t.toFixed(6))));
  await lab.picture("time-stranger");
  await press(page, "Escape");
}

async function liveRun(lab) {
  const { page } = lab;
  await startEndless(lab);
  await holds("the cursor follows a live run", async () => {
    const { live, of } = await cursorOf(page);
    return live && of > 100;
  });
  await lab.picture("time-live");
  await dragTo(page, 0.3);
  await holds("a live run can be played back", async () => {
    const { live, n, of } = await cursorOf(page);
    return !live && n < of;
  });
  await addressSettled(page);
  const then = await cursorOf(page);
  await lab.picture("time-live-past");
  await holds(
    "the run continues during playback",
    async () => (await openRun(page)).events > then.of,
  );
  await lab.click("live");
  await holds("the cursor can return to the live run", async () => {
    const { live, n } = await cursorOf(page);
    return live && n > then.of;
  });
  await lab.click("stop");
}

/** Checks the first-visit tour. Each case uses a new page with empty storage. */
async function tour(open) {
  const lab = await open({ tour: true });
  const { page } = lab;
  await holds(
    "a first visit begins the tour",
    async () => (await lab.number("tour", "step")) === 1,
  );
  await holds("the tour says what Rumormill does", () => lab.is("tour", /finds bugs/));
  await lab.picture("tour-1");
  await lab.click("experiment-flood");
  await holds(
    "running an experiment skips the steps of the search",
    async () => (await lab.number("tour", "step")) === 4,
  );
  await holds("the tour does not cover the right panel", async () =>
    page.evaluate(() => {
      const box = (selector) => document.querySelector(selector).getBoundingClientRect();
      return box(".tour").right <= box(".panel.right").left;
    }),
  );
  await lab.picture("tour-2");
  await setDetails(page, { peer: "3" });
  await holds(
    "selecting a peer completes its step",
    async () => (await lab.number("tour", "step")) === 5,
  );
  await page.selectOption(id("run-speed"), "max");
  await holds("the run completes", completed(lab));
  await lab.picture("tour-3");
  await dragTo(page, 0.5);
  await holds(
    "seeking back completes its step",
    async () => (await lab.number("tour", "step")) === 6,
  );
  await lab.picture("tour-4");
  await lab.click("tour-end");
  await page.goto(lab.url);
  await page.waitForSelector(id("experiment-flood"));
  await flush(page, 300);
  await holds("the tour is not shown again", async () => !(await lab.seen("tour")));
  await page.keyboard.press("?");
  await lab.click("tour-start");
  await holds(
    "the tour can be restarted from the help",
    async () => (await lab.number("tour", "step")) === 1,
  );
  await page.context().close();
  const other = await open({ tour: true }, "&tour=off");
  await other.page.waitForSelector(id("experiment-flood"));
  await flush(other.page, 300);
  await holds("?tour=off suppresses the tour", async () => !(await other.seen("tour")));
  await other.page.context().close();
  const visitor = await open({ tour: true });
  await holds(
    "the tour begins for another new visitor",
    async () => (await visitor.number("tour", "step")) === 1,
  );
  await visitor.choose("ring");
  await visitor.run();
  await holds(
    "the tour continues with any experiment",
    async () => (await visitor.number("tour", "step")) === 4,
  );
  await visitor.picture("tour-own");
}

async function tests(lab, { open }) {
  const events = await recorded(lab);
  for (const part of [scrub, marks, keys, addresses, play, state, event]) await part(lab, events);
  await lab.darkPicture("time");
  await lastDelivery(lab);
  await liveRun(lab);
  await lab.page.context().close();
  await tour(open);
}

await finish(() => visit(tests));

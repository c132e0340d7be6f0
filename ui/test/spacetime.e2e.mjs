// The space-time diagram: its marks, highlights, searches and lists, checked against the recording.

import {
  byId,
  cone,
  countOf,
  followed,
  idOf,
  messages,
  path,
  peerOf,
  simulate,
} from "./oracle.mjs";
import { addressSettled } from "./runs.mjs";
import { full } from "./sandbox.mjs";
import { finish, flush, holds, id } from "./steps.mjs";
import { BAD_REQUEST, visit } from "./visit.mjs";

/** The diagram's margins in pixels; peer names are on the left, and times and faults at the top. */
const [GUTTER, MARGIN, TOP, BOTTOM] = [64, 14, 38, 8];
const [ROW_MIN, ROW_MAX] = [10, 200];
/** Maximum number of events that the page draws individually. */
const EVENTS_MAX = 4000;

class Diagram {
  constructor(lab, run) {
    this.lab = lab;
    this.run = run;
  }

  async open(query = "") {
    // Wait for any pending URL update, which would overwrite the new URL's range or cursor.
    await addressSettled(this.lab.page);
    await this.lab.page.evaluate((hash) => {
      location.hash = hash;
    }, `#/run/${this.run.id}/spacetime${query}`);
    await this.settled();
  }

  /** Waits until all requests have completed and the diagram is stable. */
  async settled() {
    const { page } = this.lab;
    const idle = `${id("spacetime-stage")}[aria-busy="false"] [data-rows]:not([data-rows=""])`;
    // The page debounces requests by 70 ms, and one response can trigger another request.
    do {
      await page.waitForSelector(idle);
      await flush(page, 80);
    } while ((await page.locator(idle).count()) === 0);
  }

  data = (key) => this.lab.attribute("spacetime", key);
  number = async (key) => Number(await this.data(key));
  words = () => this.lab.text("spacetime-words");
  rows = async () => (await this.data("rows")).split(",").map(Number);

  /** Computes an event's screen position from the time range and rows that the page reports. */
  async place(event) {
    const box = await this.lab.page.locator(id("spacetime")).boundingBox();
    const [from, to] = [await this.number("from"), await this.number("to")];
    const rows = await this.rows();
    const fit = (box.height - TOP - BOTTOM) / rows.length;
    const high = Math.max(ROW_MIN, Math.min(ROW_MAX, fit));
    return {
      x: box.x + GUTTER + ((event.t - from) / (to - from)) * (box.width - GUTTER - MARGIN),
      y: box.y + TOP + (rows.indexOf(event.peer) + 0.5) * high,
    };
  }

  async click(event) {
    const { x, y } = await this.place(event);
    await this.lab.page.mouse.click(x, y);
  }

  selected = async () => /event=(\d+)/.exec(this.lab.page.url())?.[1] ?? null;
}

/** Finds an event with no close neighbor, so that a click on it is unambiguous. */
function isolatedEvent(events, wanted, apart_ns = 2e5) {
  const near = (a, b) => a.peer === b.peer && a.id !== b.id && Math.abs(a.ns - b.ns) < apart_ns;
  return events.findLast((e) => wanted(e) && !events.some((other) => near(e, other)));
}

async function marksAndArrows(lab, run) {
  const diagram = new Diagram(lab, run);
  const { trace } = run;
  const atPeers = trace.filter((e) => e.peer > 0);
  await diagram.open();
  await holds(
    "small runs are drawn event by event",
    async () => (await diagram.data("detail")) === "true",
  );
  await holds(
    "each event of a peer has a mark",
    async () => (await diagram.number("marks")) === atPeers.length,
  );
  await holds(
    "each message has an arrow, and all are drawn",
    async () =>
      (await diagram.number("arrows")) === messages(trace).length &&
      (await diagram.number("drawn")) === messages(trace).length,
  );
  await holds("the summary's message count matches the trace", async () =>
    (await diagram.words()).includes(`${messages(trace).length} messages`),
  );
  const peers = [...new Set(atPeers.map((e) => e.peer))].sort((a, b) => a - b);
  await holds(
    "each peer has a row",
    async () => String((await diagram.rows()).sort((a, b) => a - b)) === String(peers),
  );
  await lab.picture("spacetime");
}

/** A click selects an event, and the page shows its correct causal cones and chain. */
async function causality(lab, run) {
  const diagram = new Diagram(lab, run);
  const { trace } = run;
  const middle = trace.at(-1).t * 0.75;
  const event = isolatedEvent(
    trace,
    (e) => e.kind === "delivered" && e.t < middle && path(trace, e.id).length > 6,
  );
  const around = 0.002;
  await diagram.open(`?from=${event.t - around}&to=${event.t + around}`);
  await diagram.click(event);
  await holds(
    "a click on an event selects it",
    async () => (await diagram.selected()) === event.id,
  );
  for (const [side, word] of [
    ["past", "causal past"],
    ["future", "causal future"],
  ]) {
    const ids = cone(trace, event.id, side);
    const count = (n, noun) => `${n.toLocaleString("en-US")} ${noun}${n === 1 ? "" : "s"}`;
    const peers = count(new Set([...ids].map(peerOf)).size, "peer");
    // The page does not count the event itself in its past or future.
    const size = ids.size === 1 ? "empty" : `${count(ids.size - 1, "event")} on ${peers}`;
    await holds(`the event's causal ${side} has the expected size: ${size}`, async () =>
      (await lab.text("cone-words")).includes(`${word}: ${size}`),
    );
  }
  await holds("the path shown is the event's causal chain", async () => {
    const steps = lab.page.locator(`${id("path")} [data-event]`);
    const ids = await steps.evaluateAll((all) => all.map((e) => e.dataset.event));
    return String(ids) === String(path(trace, event.id).map((e) => e.id));
  });
  await holds("the path begins at a root", async () => path(trace, event.id)[0].cause === null);
  const hops = path(trace, event.id).filter((e) => e.kind === "delivered").length;
  await holds("the summary counts the messages on the path", () =>
    lab.is("why-words", new RegExp(`through ${hops} messages?,`)),
  );
  await lab.page.click("text=Zoom to chain");
  await diagram.settled();
  await lab.picture("spacetime-why");
  const first = path(trace, event.id).at(-3);
  await lab.page.click(`${id("path")} [data-event="${first.id}"]`);
  await holds(
    "a step of the path can be selected",
    async () => (await diagram.selected()) === first.id,
  );
  await lab.click("go-there");
  await holds(
    "the cursor seeks to the selected event",
    async () => Math.abs((await lab.number("cursor", "t")) - first.t) < 1e-6,
  );
}

async function searching(lab, run) {
  const diagram = new Diagram(lab, run);
  const { trace } = run;
  await diagram.open();
  const search = async (words) => {
    await lab.page.fill("#search", words);
    await lab.page.press("#search", "Enter");
  };
  const pushes = trace.filter((e) => e.kind === "delivered" && e.name === "push" && e.peer === 3);
  await search("delivered push peer 3");
  await holds(
    `"delivered push peer 3" finds ${pushes.length} events`,
    async () => (await lab.number("found-words", "count")) === pushes.length,
  );
  await lab.page.focus(id("spacetime"));
  await lab.page.keyboard.press("n");
  await holds(
    "pressing n selects the first result",
    async () => (await diagram.selected()) === pushes[0].id,
  );
  await lab.page.keyboard.press("n");
  await holds(
    "pressing n again selects the second result",
    async () => (await diagram.selected()) === pushes[1].id,
  );
  await lab.page.keyboard.press("N");
  await holds(
    "pressing N returns to the first result",
    async () => (await diagram.selected()) === pushes[0].id,
  );
  await lab.picture("spacetime-found");
  const isPush = (kind) => (e) => e.kind === kind && e.name === "push";
  const pairs = followed(trace, isPush("delivered"), isPush("sent"), 0.002);
  await search("delivered push then sent push within 2ms on the same peer");
  await holds(
    `a pattern matches ${pairs.length} times`,
    async () =>
      pairs.length > 0 &&
      (await lab.number("found-words", "count")) === Math.min(500, pairs.length),
  );
  await lab.picture("spacetime-pattern");
  await search("sent push then within 2s");
  await holds("an invalid pattern is reported with its column", () =>
    lab.is("search-error", /▸|column/),
  );
  await lab.picture("spacetime-pattern-error");
  await search("");
  await holds(
    "an empty query clears the search",
    async () => !(await lab.page.url()).includes("find="),
  );
}

/** The wheel zooms from the whole run to a single event, which stays under the pointer. */
async function zooming(lab, run) {
  const diagram = new Diagram(lab, run);
  const event = isolatedEvent(run.trace, (e) => e.kind === "delivered", 1e6);
  await diagram.open();
  const { x, y } = await diagram.place(event);
  await lab.page.mouse.move(x, y);
  const zoomed = async () => {
    await lab.page.mouse.wheel(0, -400);
    await flush(lab.page);
    return (await diagram.number("to")) - (await diagram.number("from")) < 2e-4;
  };
  await holds("the wheel zooms to a fifth of a millisecond", zoomed);
  await diagram.settled();
  await holds(
    "zooming keeps the event in view",
    async () =>
      (await diagram.number("from")) <= event.t && event.t <= (await diagram.number("to")),
  );
  await holds("the summary counts the visible events", async () => {
    const [from, to] = [await diagram.number("from"), await diagram.number("to")];
    const left = run.trace.filter((e) => e.peer > 0 && e.t >= from && e.t <= to).length;
    return left > 0 && (await diagram.words()).includes(`· ${left} event`);
  });
  await diagram.click(event);
  await holds(
    "an event can be selected when zoomed in",
    async () => (await diagram.selected()) === event.id,
  );
  await holds("the time range is in the URL", async () => /from=.*to=/.test(lab.page.url()));
  await lab.picture("spacetime-single-event");
  await lab.click("spacetime-fit");
  await holds("Fit shows the whole run", async () => (await diagram.number("from")) === 0);
}

async function keyboardNavigation(lab, run) {
  const diagram = new Diagram(lab, run);
  const known = byId(run.trace);
  await diagram.open();
  await lab.page.keyboard.press("Tab");
  await lab.page.focus(id("spacetime"));
  for (const key of ["ArrowRight", "ArrowRight", "ArrowRight", "Enter"])
    await lab.page.keyboard.press(key);
  await holds("the right arrow key followed by Enter selects an event", async () =>
    known.has(await diagram.selected()),
  );
  const at = await diagram.selected();
  await diagram.settled();
  await lab.page.keyboard.press("ArrowRight");
  await lab.page.keyboard.press("Enter");
  const next = idOf(peerOf(at), countOf(at) + 1);
  await holds(
    "another step selects the peer's next event",
    async () => (await diagram.selected()) === next,
  );
  await lab.page.keyboard.press("Escape");
  await holds("Esc clears the selection", async () => (await diagram.selected()) === null);
}

async function pointsInTime(lab, run) {
  const diagram = new Diagram(lab, run);
  await diagram.open();
  const end = await diagram.number("to");
  const rows = await diagram.rows();
  const { x, y } = await diagram.place({ t: end * 0.4, peer: rows[0] });
  await lab.page.mouse.click(x, y - TOP / 2 - 8);
  await holds(
    "a click on the axis moves the cursor",
    async () => Math.abs((await lab.number("cursor", "t")) - end * 0.4) < end * 0.01,
  );
}

/** A long run is drawn as histograms with exact totals, and idle peers can be hidden. */
async function longRun(lab, run) {
  const diagram = new Diagram(lab, run);
  const { trace } = run;
  await diagram.open();
  await holds(
    "a long run is drawn as histograms",
    async () => (await diagram.data("detail")) === "false",
  );
  const sent = trace.filter((e) => e.kind === "sent").length;
  await holds(`the summary has the exact message count: ${sent}`, async () =>
    (await diagram.words()).includes(`of ${sent.toLocaleString("en-US")} messages`),
  );
  await holds(`the summary has the exact event count: ${trace.length}`, async () =>
    (await diagram.words()).includes(`${trace.length.toLocaleString("en-US")} events`),
  );
  await lab.picture("spacetime-density");
  const peers = [...new Set(trace.map((e) => e.peer))].filter((p) => p > 0);
  const [from, to, active] = quietSpan(trace, peers);
  await diagram.open(`?from=${from}&to=${to}`);
  await holds(
    "a short time range is drawn event by event",
    async () => (await diagram.data("detail")) === "true",
  );
  await holds(
    "all peers keep their rows",
    async () => (await diagram.rows()).length === peers.length,
  );
  await lab.click("fold-quiet");
  await diagram.settled();
  const words = `${peers.length - active.size} idle peer`;
  await holds(
    `hiding idle peers keeps the ${active.size} active ones and reports ${words}`,
    async () => {
      const rows = await diagram.rows();
      return (
        rows.length === active.size &&
        rows.every((p) => active.has(p)) &&
        (await diagram.words()).includes(words)
      );
    },
  );
  await lab.picture("spacetime-folded");
  const [a, b] = [peers[4], peers[1]];
  await lab.click("rows-button");
  await lab.fill("rows-input", `${a}, ${b}`);
  // Use the keyboard, because a click would close the row selection form.
  await lab.page.press(id("fold-quiet"), "Enter");
  await holds(
    "showing idle peers restores all rows",
    async () => (await diagram.rows()).length === peers.length,
  );
  await holds(
    "text being typed survives a change of rows",
    async () => (await lab.page.inputValue(id("rows-input"))) === `${a}, ${b}`,
  );
  await lab.page.press(id("rows-input"), "Enter");
  await holds(
    "the chosen rows appear in the order entered",
    async () => String(await diagram.rows()) === `${a},${b}`,
  );
  await holds("the chosen rows are in the URL", async () => lab.page.url().includes(`rows=${a}`));
}

/** Finds a time range in which only some peers are active, with few enough events to draw individually. */
function quietSpan(trace, peers) {
  for (let from = 0.5; from < trace.at(-1).t; from += 0.1) {
    const inside = trace.filter((e) => e.t >= from && e.t <= from + 0.1 && e.peer > 0);
    const active = new Set(inside.map((e) => e.peer));
    if (active.size > 1 && active.size < peers.length - 2 && inside.length < EVENTS_MAX / 4)
      return [from, from + 0.1, active];
  }
  throw new Error("every peer is busy all the time: choose another seed");
}

async function marksFaults(lab, run) {
  const diagram = new Diagram(lab, run);
  const crash = run.trace.find((e) => e.kind === "crashed");
  const restart = run.trace.find((e) => e.kind === "restarted" && e.peer === crash.peer);
  await diagram.open(`?from=${crash.t - 0.05}&to=${crash.t + 0.05}`);
  await diagram.click(crash);
  await holds(
    "a crash is drawn at its time and peer",
    async () => (await diagram.selected()) === crash.id,
  );
  await diagram.open(`?from=${restart.t - 0.05}&to=${restart.t + 0.05}`);
  await diagram.click(restart);
  await holds("a restart is drawn at its time and peer", async () => {
    const at = await diagram.selected();
    return at !== null && peerOf(at) === restart.peer;
  });
}

/** The diagram shows the last peer to receive the message, the message's path and the elapsed time. */
async function lastDelivery(lab, run) {
  const last = run.trace.findLast((e) => e.kind === "done");
  const chain = path(run.trace, last.id);
  const through = chain.filter((e) => e.kind === "delivered").map((e) => e.peer);
  const diagram = new Diagram(lab, run);
  await diagram.open();
  await lab.page.fill("#search", "done");
  await lab.page.press("#search", "Enter");
  await holds(
    "the search finds every peer's done event",
    async () => (await lab.number("found-words", "count")) === run.peers,
  );
  await lab.page.click("text=Previous");
  await holds(
    `the last done event is peer ${last.peer}'s`,
    async () => (await diagram.selected()) === last.id,
  );
  await lab.click("drawer-why");
  await holds(`the causal chain passes through peers ${through.join(", ")}`, async () => {
    const hops = await lab.page
      .locator(`${id("path")} .hop`)
      .evaluateAll((all) => all.map((e) => e.querySelectorAll(".number")[2].textContent));
    return String(hops) === String(through);
  });
  const took = `${((last.t - chain[0].t) * 1000).toPrecision(3)} ms later`;
  await holds(`the summary gives the elapsed time: ${took}`, async () =>
    (await lab.text("why-words")).includes(took),
  );
  await lab.picture("spacetime-stranger");
}

/** Takes screenshots in both themes and two sizes, for visual review. */
async function screenshots(lab, runs) {
  for (const size of [
    { width: 1280, height: 720 },
    { width: 1920, height: 1080 },
  ])
    for (const colorScheme of ["light", "dark"]) {
      await lab.page.setViewportSize(size);
      await lab.page.emulateMedia({ colorScheme });
      for (const [name, run, query] of runs) {
        await new Diagram(lab, run).open(query);
        await lab.picture(`spacetime-${name}-${size.width}-${colorScheme}`);
      }
    }
}

async function tests(lab) {
  const flood = await simulate(lab, "flood", { peers: 10 }, 3);
  const single = await simulate(
    lab,
    "flood",
    { peers: 10, messages: "1 if peerid == 1 else 0" },
    5,
  );
  const faults = await simulate(lab, "flood-faults", {}, 2);
  for (const part of [
    marksAndArrows,
    causality,
    searching,
    zooming,
    keyboardNavigation,
    pointsInTime,
  ])
    await part(lab, flood);
  await lastDelivery(lab, single);
  for (const part of [longRun, marksFaults]) await part(lab, faults);
  if (!full) return;
  const last = flood.trace.findLast((e) => e.kind === "delivered");
  await screenshots(lab, [
    ["flood", flood, `?event=${last.id}`],
    ["faults", faults, "?from=0.9&to=3.2"],
  ]);
}

await finish(() => visit(tests, { expected: BAD_REQUEST }));

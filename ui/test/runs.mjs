// Helpers for the run that the page has open: starting it, querying it and moving its cursor.

import { readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { eventsOf } from "./oracle.mjs";
import { addExperiment, runs } from "./sandbox.mjs";
import { boxOf, flush, id, until } from "./steps.mjs";

const flood = (title, messages, every, faults) => `experiment(
    title = "${title}",
    about = "A flood that lasts as long as a test needs it.",
    protocol = "flood",
    parameters = [
        count("peers", 4, min = 2, help = "Number of peers"),
        expression("messages", "${messages}", variables = ["peerid"], help = "Messages"),
        span("create_every", "${every}", help = "Time between two messages of one peer"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    faults = lambda p: [${faults}],
    stop = targets_met(within = "1h"),
)
`;

async function start(lab, name, source, { peers, mode = "sim" }) {
  addExperiment(name, source);
  await lab.load(`#/experiment/${name}`);
  await lab.fill("param-peers", String(peers));
  await lab.click(`mode-${mode}`);
  if (mode === "sim") await lab.page.selectOption(id("speed"), "1");
  await lab.run();
}

/** Starts a flood of four peers that runs until it is stopped. */
export const startEndless = (lab, mode) =>
  start(lab, "endless", flood("Endless", 10_000, "200ms", ""), { peers: 4, mode });

/** Starts a flood with its last peer paused, so that it cannot end until `release` is called. */
export const startHeld = (lab, peers) =>
  start(lab, "held", flood("Held", 3, "20ms", 'at("1ms", pause(peers(p.peers)))'), { peers });

/** Resumes the peer that `startHeld` paused. */
export async function release(lab, peer) {
  await setDetails(lab.page, { peer: String(peer), link: null });
  await until(async () => (await lab.attribute("inspector", "status")) === "paused");
  await press(lab.page, "p");
  await setDetails(lab.page, { peer: null });
}

/** Sends a GET request to the lab's API from the page, which has the token. */
export function ask(page, path) {
  return page.evaluate(async (path) => {
    const answer = await fetch(`/api/${path}`, { headers: { Accept: "application/json" } });
    return { status: answer.status, body: await answer.json() };
  }, path);
}

/** Posts to the lab's API from the page; returns the body of the response. */
export function post(page, path, body) {
  const init = {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(body),
  };
  return page.evaluate(
    async ([path, init]) => (await fetch(`/api/${path}`, init)).json(),
    [path, init],
  );
}

export function runInAddress(page) {
  return decodeURIComponent(/#\/run\/([^/?]+)/.exec(page.url())?.[1] ?? "");
}

/** Fetches the description of the run in the page's URL. */
export async function openRun(page) {
  const { body } = await ask(page, `runs/${encodeURIComponent(runInAddress(page))}`);
  return body;
}

/** Returns the open run's recorded events, waiting until the recording is complete. */
export async function recordingOf(page) {
  const run = await openRun(page);
  const name = basename(run.folder);
  const file = join(runs, name, "run.json");
  await until(async () => JSON.parse(await readFile(file, "utf8")).state !== "running");
  return eventsOf(name);
}

/** Returns the cursor as the page shows it. */
export async function cursorOf(page) {
  const data = await page
    .locator('[data-testid="cursor"]')
    .evaluate((at) => ({ ...at.dataset }), null, { timeout: 10_000 });
  return {
    ...{ t: Number(data.t), n: Number(data.n), of: Number(data.of), speed: Number(data.speed) },
    live: data.live === "true",
  };
}

/** Waits until the cursor satisfies `condition`, and returns the cursor. */
export function cursorWhen(page, condition) {
  return until(async () => {
    const cursor = await cursorOf(page);
    return condition(cursor) && cursor;
  });
}

/** Waits until the page has written the cursor to the URL, which it debounces by 250 ms. */
export const addressSettled = (page) => flush(page, 260);

/** Counts the events up to time `t`, at the lab's nanosecond resolution. */
export const upTo = (events, t) => events.filter((e) => e.ns <= Math.round(t * 1e9)).length;

/** Drags the cursor to a fraction of the timeline. */
export async function dragTo(page, share, from = 1) {
  const box = await boxOf(page.locator('[data-testid="timeline"] .course'));
  const y = box.y + box.height / 2;
  const x = (at) => box.x + 1 + at * (box.width - 2);
  await page.mouse.move(x(from), y);
  await page.mouse.down();
  await page.mouse.move(x((from + share) / 2), y, { steps: 3 });
  await page.mouse.move(x(share), y, { steps: 5 });
  await page.mouse.up();
}

/** Drags the cursor to a fraction of a finished run. Returns the cursor once the seek completes. */
export async function seekTo(page, share) {
  await cursorWhen(page, ({ of }) => of > 0);
  await dragTo(page, share);
  await until(async () => {
    const end = Number(await page.getAttribute(id("timeline"), "data-end"));
    const { t } = await cursorOf(page);
    const inAddress = Number(/[?&]t=([^&]+)/.exec(page.url())?.[1]);
    return Math.abs(t / end - share) < 0.01 && Math.abs(inAddress - t) < 1e-8;
  });
  return cursorOf(page);
}

/** Presses a key while no control has the focus. */
export async function press(page, key) {
  await page.evaluate(() => document.activeElement?.blur());
  await page.keyboard.press(key);
}

/** Sets the query parameters in the URL's fragment, as a shared link would; `null` removes one. */
export async function setDetails(page, details) {
  await page.evaluate((details) => {
    const [path, search] = location.hash.split("?");
    const query = new URLSearchParams(search ?? "");
    for (const [key, value] of Object.entries(details))
      if (value === null) query.delete(key);
      else query.set(key, value);
    location.hash = `${path}?${query}`;
  }, details);
}

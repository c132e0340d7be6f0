// Polling assertions, result counts, and helpers for accessing the page's elements.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const screenshots = process.env.SCREENSHOTS;
/** Timeout of a check. It can be generous, because only a failing check waits this long. */
export const WAIT_MS = 60_000;
/** Shorter timeout used after the first failure, because later checks will probably fail too. */
const WAIT_AFTER_FAILURE_MS = 5000;

const counts = { passed: 0, failed: 0, skipped: 0 };

/** Polls until `condition` returns a truthy value, and returns that value; throws on timeout. */
export async function until(condition, wait_ms = WAIT_MS) {
  const deadline = Date.now() + wait_ms;
  for (let pause_ms = 20; ; pause_ms = Math.min(1.5 * pause_ms, 150)) {
    const result = await condition().catch((error) => error);
    if (result && !(result instanceof Error)) return result;
    if (Date.now() >= deadline) throw result || new Error(`not true after ${wait_ms} ms`);
    await sleep(pause_ms);
  }
}

/** Counts and prints a failure, indenting the continuation lines of its message. */
function fail(message) {
  counts.failed += 1;
  console.log(`FAILED  ${message.trimEnd().replaceAll("\n", "\n        ")}`);
}

/** Runs a check that passes as soon as `condition` is truthy. If `wait_ms` is 0, it is evaluated only once. */
export async function holds(what, condition, wait_ms = WAIT_MS) {
  try {
    await until(condition, counts.failed ? Math.min(wait_ms, WAIT_AFTER_FAILURE_MS) : wait_ms);
    counts.passed += 1;
    console.log(`ok      ${what}`);
  } catch (error) {
    fail(`${what}: ${error.message}`);
  }
}

/** Counts a check that cannot run here. `cargo xtask test` lists these lines. */
export function skip(what, reason) {
  counts.skipped += 1;
  console.log(`SKIPPED ${what}: ${reason}`);
}

export const id = (name) => `[data-testid="${name}"]`;

/**
 * Waits until the page has run its pending effects, has fired its timers of up to `ms`, and has
 * drawn the result. It waits in the page's own event loop, so the order holds under any load.
 */
export function flush(page, ms = 0) {
  return page.evaluate(async (ms) => {
    const frame = () => new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
    await frame().then(frame);
    await new Promise((done) => setTimeout(done, ms));
    await frame();
  }, ms);
}

/** A page of the lab, whose elements are addressed by test id. */
export class Lab {
  #loads = 0;

  constructor(page, url) {
    this.page = page;
    this.url = url;
    this.origin = new URL(url).origin;
  }

  text = (name) => this.page.locator(id(name)).first().textContent({ timeout: 10_000 });
  attribute = (name, key) =>
    this.page.locator(id(name)).first().getAttribute(`data-${key}`, { timeout: 10_000 });
  number = async (name, key) => Number(await this.attribute(name, key));
  fill = (name, value) => this.page.fill(id(name), value);
  click = (name) => this.page.click(id(name));
  seen = (name) => this.page.locator(id(name)).first().isVisible();
  is = async (name, pattern) => pattern.test((await this.text(name)) ?? "");
  ready = () => this.page.locator(id("run")).isEnabled();

  /** Reloads the page at a route such as `#/run/r1/graph`. */
  async load(route) {
    // A new query string forces a load; a new fragment alone would not.
    this.#loads += 1;
    const address = `${this.origin}/?page=${this.#loads}${route}`;
    // Retry once: the previous page can cancel the navigation by writing its cursor to the URL.
    await this.page.goto(address).catch(() => this.page.goto(address));
  }

  /** Opens the form of an experiment, from the gallery or from the side panel's menu. */
  async choose(name) {
    const card = this.page.locator(id(`configure-${name}`));
    const more = this.page.locator(`${id("more-experiments")}[aria-expanded="false"]`);
    await card
      .or(more)
      .or(this.page.locator(id("tab-experiments")))
      .first()
      .waitFor();
    if (await more.isVisible()) await more.click();
    if (await card.isVisible()) return card.click();
    await this.click("tab-experiments");
    await this.page.selectOption(id("experiment"), name);
  }

  /** Saves a screenshot if SCREENSHOTS names a directory. */
  async picture(name) {
    if (!screenshots) return;
    await mkdir(screenshots, { recursive: true });
    await flush(this.page, 200);
    await this.page.screenshot({ path: join(screenshots, `${name}.png`) });
  }

  /** Saves a screenshot in the dark theme if SCREENSHOTS names a directory. */
  async darkPicture(name) {
    if (!screenshots) return;
    await this.page.emulateMedia({ colorScheme: "dark" });
    await this.picture(`${name}-dark`);
    await this.page.emulateMedia({ colorScheme: "light" });
  }

  /** Starts the run in the form and waits until the page has opened it. */
  async run() {
    const run = () => /#\/run\/([^/?]+)/.exec(this.page.url())?.[1];
    const previous = run();
    await this.page.waitForSelector(`${id("run")}:not([disabled])[data-checking="false"]`);
    await this.click("run");
    await until(async () => run() && run() !== previous);
    await this.page.waitForSelector(id("run-state"));
  }
}

/** Returns an element's bounding box, retrying while the element is hidden or being re-rendered. */
export function boxOf(locator) {
  return until(async () => {
    const box = await locator.boundingBox();
    return box?.width > 0 && box.height > 0 && box;
  });
}

/** Runs the tests of a file, prints their counts and exits. */
export async function finish(main) {
  try {
    await main();
  } catch (error) {
    fail(error.stack ?? String(error));
  }
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  process.exit(counts.failed === 0 ? 0 : 1);
}

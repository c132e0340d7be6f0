// Launches the system's Chromium and collects the errors that its pages report.

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { chromium } from "playwright-core";
import { full } from "./sandbox.mjs";
import { WAIT_MS } from "./steps.mjs";

const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/** Browser executables in order of preference. The headless shell needs about half the CPU time. */
const PROGRAMS = ["chromium-headless-shell", "chromium"];

/** Launches `$CHROMIUM` if it is set, and otherwise a Chromium found on `PATH`. */
export async function openBrowser() {
  const folders = process.env.PATH.split(delimiter);
  const onPath = PROGRAMS.flatMap((program) => folders.map((folder) => join(folder, program)));
  const executablePath = process.env.CHROMIUM ?? onPath.find(existsSync);
  if (!executablePath) throw new Error("chromium is not on PATH: install it, or set CHROMIUM");
  return chromium.launch({ executablePath, headless: true, args: FLAGS });
}

/** Opens a page in a new context. Console errors and uncaught exceptions are added to `errors`. */
export async function openPage(browser, errors, { tour = false, ...options } = {}) {
  const context = await browser.newContext({
    viewport: { width: 1280, height: 720 },
    colorScheme: "light",
    // Disable animations, which are slow without a GPU. flood.e2e.mjs always enables them.
    reducedMotion: full ? "no-preference" : "reduce",
    ...options,
  });
  context.setDefaultTimeout(WAIT_MS);
  await context.addInitScript((tour) => {
    // Exposes the graph's viewport as `rumormillGraph`.
    localStorage.setItem("rumormill-debug", "1");
    if (!tour) localStorage.setItem("rumormill-tour", "seen");
  }, tour);
  const page = await context.newPage();
  page.on("console", (message) => {
    if (message.type() === "error") errors.push(message.text());
  });
  page.on("pageerror", (error) => errors.push(String(error)));
  return page;
}

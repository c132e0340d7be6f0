// Tests the page shell: theme, panels, input, a broken experiment, an external program's communities and lab restarts.

import { connect } from "node:net";
import { cursorOf, press, runInAddress, seekTo, startEndless } from "./runs.mjs";
import { addExperiment, reservePort, startLab } from "./sandbox.mjs";
import { finish, flush, holds, id, until } from "./steps.mjs";
import { visit } from "./visit.mjs";

const textOf = (page, selector) => page.locator(selector).first().textContent({ timeout: 2000 });

async function firstVisit(lab) {
  const { page } = lab;
  const theme = () => page.evaluate(() => document.documentElement.dataset.theme);
  await holds("the theme follows the system", async () => (await theme()) === "dark");
  await page.click('[aria-label="Use the light theme"]');
  await holds("the theme can be changed", async () => (await theme()) === "light");
  await page.reload();
  await holds("the theme survives a reload", async () => (await theme()) === "light");
  await lab.choose("flood");
  await page.click('[aria-label="Hide the left panel"]');
  await holds("the left panel collapses", async () => !(await lab.seen("run")));
  await page.click('[aria-label="Show the left panel"]');
  await holds("the left panel expands", () => lab.seen("run"));
  await lab.click("tab-services");
  await holds("the empty service list suggests commands to start a service", async () =>
    /rumormill store up.*rumormill tracker/.test(await textOf(page, ".left .runs")),
  );
  await lab.picture("no-store");
  await page.setViewportSize({ width: 400, height: 800 });
  await lab.load("#/");
  await holds("a narrow page opens with the gallery", () => lab.seen("experiment-flood"));
  await lab.picture("narrow-gallery");
  await page.setViewportSize({ width: 1280, height: 720 });
}

async function mistakes(lab) {
  await lab.click("experiment-mine");
  await holds("a broken experiment reports line and column", () =>
    lab.is("broken", /mine\.star.*line 2, column \d+/),
  );
  await holds("a broken experiment cannot be run", async () => !(await lab.seen("run")));
  await lab.picture("broken");
  await lab.page.goto(`${lab.origin}/#/run/r999/graph`);
  await holds("an unknown run is reported", async () =>
    /has no run r999/.test(await textOf(lab.page, ".notice")),
  );
}

async function pointer(lab) {
  const { page } = lab;
  await lab.choose("flood");
  await page.selectOption(id("speed"), "max");
  await page.waitForSelector(`${id("run")}:not([disabled])[data-checking="false"]`);
  await page.press(id("run"), "Enter");
  await holds("Enter starts a run", () => lab.is("run-outcome", /^Completed/));
  const locate = () =>
    page.evaluate(() => {
      const viewport = globalThis.rumormillGraph;
      const box = document.querySelector(".picture").getBoundingClientRect();
      const [x, y] = viewport.at(viewport.indexOf(1));
      return [x + box.left, y + box.top];
    });
  const hover = async (x, y) => {
    await page.mouse.move(x - 2, y);
    await page.mouse.move(x, y);
    return textOf(page, ".tip");
  };
  await holds("hovering shows a peer and its progress", async () =>
    /^Peer 1.*messages: 10\/10/.test(await hover(...(await locate()))),
  );
  await lab.picture("hover");
  const [x, y] = await locate();
  await page.mouse.down();
  await page.mouse.move(x + 60, y + 60, { steps: 4 });
  await page.mouse.up();
  await holds("a peer can be dragged", async () => {
    const [nowX, nowY] = await locate();
    return Math.hypot(nowX - x - 60, nowY - y - 60) < 5;
  });
  await press(page, "Escape");
}

async function keyboard(lab) {
  const { page } = lab;
  const { t } = await seekTo(page, 0.25);
  await page.focus(id("param-messages"));
  for (const key of ["ArrowLeft", "Space", "k"]) await page.keyboard.press(key);
  await flush(page, 300);
  await holds("typing in a field triggers no shortcuts", async () => {
    const now = await cursorOf(page);
    return now.t === t && now.speed === 0 && !(await lab.seen("branch"));
  });
  await lab.fill("param-messages", "1");
  const speed = async () => Number(await page.inputValue(id("play-speed")));
  const before = await speed();
  await press(page, "+");
  await holds("pressing + raises the playback speed", async () => (await speed()) > before);
  await press(page, "-");
  await holds("pressing - lowers the playback speed", async () => (await speed()) === before);
  await press(page, "/");
  await holds("pressing / focuses the log's filter", () =>
    page.evaluate(() => document.activeElement?.id === "log-filter"),
  );
}

/** An external program reports its peers, in three communities, over the reporter protocol. */
async function communities(lab, server) {
  const { page } = lab;
  const port = await until(async () => /report to \S+:(\d+)/.exec(server.lines.join("\n"))?.[1]);
  const program = connect(Number(port), "127.0.0.1");
  for (const name of ["flood", "ring", "store"])
    program.write(`CON1,${name};CON2,${name};COM1,2,${name};`);
  const run = await until(() =>
    page.evaluate(async (other) => {
      const { runs } = await (await fetch("/api/runs")).json();
      return runs.find(({ id, state }) => id !== other && state === "running")?.id;
    }, runInAddress(page)),
  );
  await page.goto(`${lab.origin}/#/run/${run}/graph`);
  const graphCount = () => page.locator(".pictures figure").count();
  await holds("each community has its own graph", async () => (await graphCount()) === 3);
  await lab.picture("communities");
  await page.click('fieldset[aria-label="Community"] button:text("store")');
  await holds("one community can be shown alone, with its own URL", async () => {
    return (await graphCount()) === 1 && /community=store/.test(page.url());
  });
  program.destroy();
}

async function restart(lab, server) {
  const { page } = lab;
  await startEndless(lab);
  await until(async () => (await lab.number("graph-canvas", "edges-drawn")) > 0);
  // Kill the lab, because a graceful shutdown would end the run first.
  await server.kill();
  await holds("the page reports an unreachable lab", async () =>
    /is not responding/.test(await textOf(page, ".lost")),
  );
  await lab.picture("lab-gone");
  const second = await startLab({ port: new URL(lab.url).port });
  try {
    await holds("after a restart, the page asks for the lab's new address", async () =>
      /not authorized.*URL that the lab printed/.test(await textOf(page, ".notice")),
    );
  } finally {
    await page.close();
    await second.stop();
  }
}

addExperiment("mine", 'experiment(\n    title = = "Mine",\n)\n');
await finish(async () =>
  visit(
    async (lab, { server }) => {
      for (const part of [firstVisit, mistakes, pointer, keyboard, communities, restart])
        await part(lab, server);
    },
    {
      colorScheme: "dark",
      args: ["--reporter", "0"],
      port: await reservePort(),
      expected: /status of 40[14]|net::ERR_|WebSocket connection/,
    },
  ),
);

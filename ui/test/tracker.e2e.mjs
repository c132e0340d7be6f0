// Tests the tracker view: discovery, registration, link announcements, suspicion, removal and a tracker restart.

import { spawn } from "node:child_process";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { bin, deadServer, full, reservePort, sandbox } from "./sandbox.mjs";
import { boxOf, finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** A node is suspected after three epochs of silence. */
const EPOCH_MS = 2000;

/** A tracker whose directory preserves its state across restarts. */
class Tracker {
  constructor(folder) {
    this.folder = folder;
  }

  async up() {
    this.http ??= `127.0.0.1:${await reservePort()}`;
    const baseArgs = ["--listen", "127.0.0.1:0", "--http", this.http, "--dir", this.folder];
    const args = ["tracker", "--json", "--epoch", `${EPOCH_MS}ms`, ...baseArgs];
    this.process = spawn(bin, args, { stdio: ["ignore", "pipe", "ignore"] });
    this.ended = new Promise((done) => this.process.on("close", done));
    for await (const line of createInterface({ input: this.process.stdout })) {
      const { address } = JSON.parse(line);
      this.port = Number(address.split(":")[1]);
      return;
    }
    throw new Error("the tracker did not come up");
  }

  async stop() {
    // Stop using the port, because another program may bind it once the tracker exits.
    this.port = null;
    this.process.kill("SIGINT");
    await this.ended;
  }

  /** Sends a line and waits until the tracker closes the connection. */
  say(line) {
    return new Promise((done, failed) => {
      if (this.port === null) return failed(new Error("the tracker is down"));
      const socket = connect(this.port, "127.0.0.1", () => socket.end(`${line}\r\n`));
      socket.on("error", failed);
      socket.on("close", done);
      socket.resume();
    });
  }
}

/** Unresponsive mock servers that absorb the tracker's probes, which go to each node's port + 1. */
const echoes = await Promise.all(Array.from({ length: 12 }, deadServer));
const name = (i) => `127.0.0.1:${echoes[i].port - 1}`;

/** Mock nodes that announce their links for as long as they are in `living`. */
class Nodes {
  constructor(tracker, count) {
    this.tracker = tracker;
    this.living = new Set(Array.from({ length: count }, (_, i) => i));
    this.count = count;
  }

  /** Returns a link's cost; the nodes are spread over three distant sites. */
  cost(a, b) {
    return a % 3 === b % 3 ? 4 : 40 + 10 * ((a + b) % 3);
  }

  others(i) {
    return [1, 2, 5].map((far) => (i + far) % this.count);
  }

  announce(i) {
    const links = this.others(i).map((to) => `@${name(i)}@${name(to)}@${this.cost(i, to)}|`);
    return this.tracker.say(`UPT${links.join("")}`);
  }

  async begin() {
    for (const i of this.living) await this.tracker.say(`REG@${name(i)}`);
    this.isOver = false;
    this.work = (async () => {
      while (!this.isOver) {
        // Announcements fail while the tracker is down.
        for (const i of this.living) await this.announce(i).catch(() => undefined);
        await sleep(EPOCH_MS / 4);
      }
    })();
  }

  async end() {
    this.isOver = true;
    await this.work;
  }
}

const row = (i) => `node-${name(i)}`;

async function discovery(lab, tracker) {
  const entry = id(`tracker-${tracker.http}`);
  await holds("the tracker is discovered", async () => {
    await lab.click("tab-services");
    return lab.page.locator(entry).isVisible();
  });
  await lab.page.click(entry);
  await holds("the tracker's view has its own URL", async () =>
    lab.page.url().endsWith(`#/tracker/${tracker.http}`),
  );
  await holds("an empty overlay says that no nodes are registered", async () =>
    /No nodes are registered/.test(await lab.text("tracker")),
  );
  await lab.picture("tracker-empty");
}

async function registration(lab, { count }) {
  await holds("all nodes are drawn", async () => {
    return (await lab.number("tracker-canvas", "nodes")) === count;
  });
  await holds("all links are drawn", async () => {
    return (await lab.number("tracker-canvas", "links")) === 3 * count;
  });
  await holds("the summary counts nodes and links", () =>
    lab.is("tracker-words", new RegExp(`^${count} nodes and ${3 * count} links\\.$`)),
  );
  await holds("a node's row shows its average link cost", () =>
    lab.is(row(1), /up.*seen .*3 links, .* ms on average/),
  );
  await holds("the log lists registrations", () => lab.is("tracker-log", /registered/));
}

async function selection(lab, nodes) {
  await lab.page.click(`${id(row(0))} button`);
  const cost = nodes.cost(0, 1);
  await holds("a selected node shows the cost of each link", () =>
    lab.is("tracker-chosen", new RegExp(`^${name(0)}.*${name(1)} ${cost}\\.0 ms`)),
  );
  await lab.picture("tracker-chosen");
  const canvas = await boxOf(lab.page.locator(id("tracker-canvas")));
  const ring = await boxOf(lab.page.locator(".tracker .ring.selected"));
  await holds("the selected node is highlighted in the graph", async () => {
    const x = ring.x + ring.width / 2;
    return x > canvas.x && x < canvas.x + canvas.width;
  });
  await lab.page.click(`${id(row(0))} button`);
  await holds("a second click clears the selection", async () => {
    return (await lab.page.locator(id("tracker-chosen")).count()) === 0;
  });
  await lab.page.mouse.click(ring.x + ring.width / 2, ring.y + ring.height / 2);
  await holds("a click in the graph also selects a node", () =>
    lab.is("tracker-chosen", new RegExp(`^${name(0)}`)),
  );
}

async function removal(lab, nodes) {
  const last = nodes.count - 1;
  nodes.living.delete(last);
  await nodes.tracker.say(`RMV@${name(last)}@${name(0)}`);
  await holds("a reported node becomes suspect", async () => {
    return (await lab.attribute(row(last), "standing")) === "suspect";
  });
  await holds("the log names the reporting node", () =>
    lab.is("tracker-log", new RegExp(`${name(last)}reported by ${name(0)}`)),
  );
  await lab.picture("tracker-suspect");
  await holds("a suspect that stays silent is removed", () =>
    lab.is("tracker-gone", new RegExp(`^Removed: ${name(last)}`)),
  );
  await holds("the removed node disappears from the graph", async () => {
    return (await lab.number("tracker-canvas", "nodes")) === nodes.count - 1;
  });
  await holds("the removal is announced to screen readers", () =>
    lab.is("tracker-changes", new RegExp(`${name(last)} was removed\\.`)),
  );
  await lab.picture("tracker-gone");
  nodes.living.add(last);
  await nodes.tracker.say(`REG@${name(last)}`);
  await holds("a removed node can register again", async () => {
    return (await lab.attribute(row(last), "standing")) === "alive";
  });
}

async function restart(lab, tracker, nodes) {
  const { http } = tracker;
  await tracker.stop();
  await holds("a stopped tracker is reported as unresponsive", () =>
    lab.is("tracker-away", /The tracker has not responded.*last known state/),
  );
  await holds("the tracker's last known state is still shown", async () => {
    return (await lab.number("tracker-canvas", "nodes")) === nodes.count;
  });
  await lab.picture("tracker-away");
  await tracker.up();
  await holds("the page recovers automatically", async () => {
    return (
      tracker.http === http &&
      (await lab.attribute("tracker", "answers")) === "true" &&
      (await lab.number("tracker-canvas", "links")) === 3 * nodes.count
    );
  });
}

async function addedByAddress(lab, tracker) {
  const { address } = await deadServer();
  await lab.click("watch-service");
  await lab.click("watch-tracker");
  await lab.fill("watch-address", `http://${address}/`);
  await lab.page.keyboard.press("Enter");
  await holds("an unresponsive address is reported", () =>
    lab.is("tracker-away", new RegExp(`No tracker is responding at ${address}.*rumormill tracker`)),
  );
  await lab.click(`forget-${address}`);
  await holds("the added address can be removed", async () => {
    return (await lab.page.locator(id(`tracker-${address}`)).count()) === 0;
  });
  await lab.page.click(id(`tracker-${tracker.http}`));
}

async function layout(lab, nodes) {
  for (const [width, height] of full
    ? [
        [1920, 1080],
        [1280, 720],
        [400, 800],
      ]
    : [[400, 800]])
    for (const colorScheme of full ? ["light", "dark"] : ["dark"]) {
      await lab.page.emulateMedia({ colorScheme });
      await lab.page.setViewportSize({ width, height });
      await holds(`everything fits at ${width} px in the ${colorScheme} theme`, async () => {
        const fits = await lab.page
          .locator(id("tracker"))
          .evaluate((at) => at.scrollWidth <= at.clientWidth + 1);
        return fits && (await lab.number("tracker-canvas", "nodes")) === nodes.count;
      });
      await lab.picture(`tracker-${width}-${colorScheme}`);
    }
}

async function main() {
  const tracker = new Tracker(join(sandbox, "overlay"));
  await tracker.up();
  const nodes = new Nodes(tracker, echoes.length);
  try {
    await visit(async (lab) => {
      await discovery(lab, tracker);
      await nodes.begin();
      for (const part of [registration, selection, removal]) await part(lab, nodes);
      await restart(lab, tracker, nodes);
      await addedByAddress(lab, tracker);
      await layout(lab, nodes);
    });
  } finally {
    await nodes.end();
    await tracker.stop();
  }
}

await finish(main);

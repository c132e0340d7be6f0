// Tests the status view of a real store: discovery, progress, service modes, crashes, membership and a full restart.

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { bin, deadServer, full, sandbox } from "./sandbox.mjs";
import { finish, flush, holds, id } from "./steps.mjs";
import { BAD_REQUEST, visit } from "./visit.mjs";

/** A store with three replicas and a spare. Its directory preserves its state and address across restarts. */
class Store {
  constructor(folder) {
    this.folder = folder;
  }

  async up() {
    const args = [
      "store",
      "up",
      "--json",
      "--dir",
      this.folder,
      "--replicas",
      "3",
      "--spares",
      "1",
    ];
    this.process = spawn(bin, args, { stdio: ["ignore", "pipe", "ignore"] });
    this.ended = new Promise((done) => this.process.on("close", done));
    for await (const line of createInterface({ input: this.process.stdout })) {
      this.line = JSON.parse(line);
      this.address = this.line.front_ends[0].http;
      return;
    }
    throw new Error("the store did not come up");
  }

  async stop() {
    this.process.kill("SIGCONT");
    this.process.kill("SIGINT");
    await this.ended;
  }

  async ask(method, path, body) {
    const answer = await fetch(`http://${this.address}${path}`, {
      method,
      body: body === undefined ? null : JSON.stringify(body),
    });
    return answer.json();
  }

  /** Returns the status of the member replicas, as the front end reports it. */
  async replicas() {
    const { replicas } = await this.ask("GET", "/v1/replicas");
    return replicas.filter(({ member }) => member);
  }

  /** Adds a replica to the group, or removes it. */
  async member(replica, member) {
    return this.ask("PUT", `/v1/replicas/${replica}/member`, { member });
  }

  async write(count, name) {
    for (let i = 0; i < count; i++)
      await this.ask("PUT", `/v1/keys/${name}-${i}`, { value: String(i) });
  }
}

const sum = (text) => text.split(",").reduce((total, part) => total + Number(part), 0);

/** Returns the page's rows for the member replicas. */
const shown = (lab) =>
  lab.page
    .locator("tbody:not(.spares) > [data-testid^=replica-].store-row")
    .evaluateAll((rows) => rows.map(({ dataset }) => ({ ...dataset })));

const spares = (lab) =>
  lab.page
    .locator(".spares > .store-row")
    .evaluateAll((rows) => rows.map(({ dataset, textContent }) => [dataset.testid, textContent]));

/** Converts the front end's report to the rows that the page should show. */
function expectedRows(replicas) {
  const slot = (line) => `${line.replica ?? "F"}.${line.incarnation}`;
  const lines = replicas.flatMap(({ lines }) => lines).filter(({ held }) => held > 0);
  const slots = [...new Set(lines.map(slot))].sort();
  return replicas.map(({ replica, lines, service }) => {
    const of = (key) => slots.map((s) => lines.find((line) => slot(line) === s)?.[key] ?? 0).join();
    return { testid: `replica-${replica}`, service, held: of("held"), executed: of("executed") };
  });
}

async function agrees(lab, store) {
  const wanted = expectedRows(await store.replicas());
  const rows = (await shown(lab)).map(({ testid, service, held, executed }) => ({
    ...{ testid, service, held, executed },
  }));
  return JSON.stringify(rows) === JSON.stringify(wanted);
}

async function discovery(lab, store) {
  const entry = id(`store-${store.address}`);
  await holds("the store is discovered", async () => {
    await lab.click("tab-services");
    return lab.page.locator(entry).isVisible();
  });
  await lab.page.click(entry);
  await holds("the store's view has its own URL", async () =>
    lab.page.url().endsWith(`#/store/${store.address}`),
  );
  await holds("each replica has a row and is online", async () => {
    const rows = await shown(lab);
    return rows.length === 3 && rows.every(({ standing }) => standing === "online");
  });
  await holds("the page's title names the store", async () =>
    (await lab.page.title()).includes(store.address),
  );
  await holds("an empty store suggests a command", () =>
    lab.is("store-words", /No replica has an update yet\..*curl -X PUT http:\/\/127/),
  );
  await holds("the spare is listed with the command that adds it", async () => {
    const [[name, words] = [], ...more] = await spares(lab);
    return (
      more.length === 0 &&
      name === "replica-5" &&
      /spare.*has no data until it is added: rumormill store add 5/.test(words) &&
      (await lab.page.locator(`${id(name)} button`).count()) === 0
    );
  });
  await lab.picture("store-empty");
}

/** Adds a spare to the group and removes a replica, then reverses both changes. */
async function membership(lab, store) {
  await store.member(5, true);
  await holds("an added spare comes online as a replica", async () => {
    const rows = await shown(lab);
    return rows.length === 4 && rows.every(({ standing }) => standing === "online");
  });
  await holds("the new replica has the same updates as the others", () => agrees(lab, store));
  await holds("no spare remains", async () => (await spares(lab)).length === 0);
  await holds("the change is announced to screen readers", () =>
    lab.is("store-changes", /Replica 5 is (online|catching up)\./),
  );
  await store.member(2, false);
  await holds("a removed replica becomes a spare", async () => {
    const [[name] = []] = await spares(lab);
    return name === "replica-2" && (await shown(lab)).length === 3;
  });
  await holds("the summary ignores the removed replica", () =>
    lab.is("store-words", /executed at all 3 replicas\./),
  );
  await lab.picture("store-let-go");
  await store.member(2, true);
  await store.member(5, false);
  await holds("membership changes can be reversed", async () => {
    const [[name] = []] = await spares(lab);
    return name === "replica-5" && (await agrees(lab, store));
  });
}

async function writes(lab, store) {
  await store.write(25, "few");
  await holds("every replica has executed all writes", async () => {
    const rows = await shown(lab);
    return rows.length === 3 && rows.every((row) => sum(row.executed) === 25);
  });
  await holds("each vector-clock entry matches the front end's report", () => agrees(lab, store));
  await holds("the summary counts the updates", () =>
    lab.is("store-words", /^25 updates, executed at all 3 replicas\./),
  );
  const full = lab.page.locator(`${id("replica-2")} .replica-bar .executed`).first();
  await holds("an up-to-date replica has a full bar", async () => {
    const [of, whole] = await full.evaluate((at) => [
      at.getBoundingClientRect().width,
      at.parentElement.getBoundingClientRect().width,
    ]);
    return of > 0.99 * whole;
  });
  const rate = async (replica, counter) => {
    const at = lab.page.locator(`${id(`traffic-${replica}`)} [data-counter=${counter}]`);
    return Number(await at.getAttribute("data-rate"));
  };
  let writing = true;
  const writer = (async () => {
    while (writing) {
      await store.write(5, "load");
      await store.ask("GET", "/v1/keys/load-1");
      await sleep(100);
    }
  })();
  await holds("every replica shows an update rate", async () => {
    const rates = await Promise.all([1, 2, 3].map((one) => rate(one, "executed")));
    return rates.every((one) => one > 0);
  });
  await holds("gossip rates are shown", async () => {
    const rates = [await rate(1, "gossip_sent"), await rate(3, "gossip_received")];
    return rates.every((one) => one > 0);
  });
  await holds("the serving replica shows a query rate", async () => {
    const rates = await Promise.all([1, 2, 3].map((one) => rate(one, "queries")));
    return rates.some((one) => one > 0);
  });
  await holds("the sparkline has points", async () => {
    const line = lab.page.locator(`${id("traffic-1")} [data-counter=executed] .spark-line`);
    return ((await line.first().getAttribute("d")).match(/L/g) ?? []).length >= 4;
  });
  await lab.picture("store-load");
  writing = false;
  await writer;
}

async function serviceModes(lab, store) {
  const service = async (replica) =>
    (await store.replicas()).find((one) => one.replica === replica).service;
  await lab.click("replica-2-offline");
  await holds(
    "the replica reports that it is offline",
    async () => (await service(2)) === "offline",
  );
  await holds("the page shows the replica as offline", async () => {
    const pressed = lab.page.locator(id("replica-2-offline"));
    return (
      (await lab.attribute("replica-2", "standing")) === "offline" &&
      (await pressed.getAttribute("aria-pressed")) === "true"
    );
  });
  await holds("the change is announced to screen readers", () =>
    lab.is("store-changes", /Replica 2 is offline\./),
  );
  await holds("the row says that it still gossips", () => lab.is("replica-2", /but gossips/));
  await lab.picture("store-offline");
  await lab.click("replica-2-isolated");
  await holds("a replica can be cut off", async () => {
    return (await service(2)) === "isolated" && lab.is("replica-2", /does not gossip/);
  });
  await lab.page.locator(id("replica-2-overloaded")).focus();
  await lab.page.keyboard.press("Enter");
  await holds(
    "the keyboard can change the service mode",
    async () => (await service(2)) === "overloaded",
  );
  await lab.click("replica-2-online");
  await holds("the replica can be set online again", async () => (await service(2)) === "online");
  await lab.click("gossip-1");
  await holds("a replica gossips on demand", () => lab.is("toast", /Replica 1 sent gossip/));
}

/** Kills a replica while its supervisor is suspended, which delays the restart. */
async function killedReplica(lab, store) {
  const [before] = (await shown(lab)).filter(({ testid }) => testid === "replica-3");
  store.process.kill("SIGSTOP");
  process.kill(store.line.replicas[2].pid, "SIGKILL");
  await holds(
    "a killed replica is shown as unreachable",
    async () =>
      (await lab.attribute("replica-3", "standing")) === "not reached" &&
      (await lab.is("replica-3", /unreachable.*last seen/)),
  );
  await holds("the killed replica's last known state is still shown", async () => {
    const [now] = (await shown(lab)).filter(({ testid }) => testid === "replica-3");
    return sum(now.executed) >= sum(before.executed);
  });
  await store.write(30, "without");
  await holds("the surviving replicas keep executing updates", async () => {
    const [one, , three] = await shown(lab);
    return sum(one.executed) === sum(three.executed) + 30;
  });
  await holds("the summary counts the killed replica's missing updates", () =>
    lab.is("store-words", /replica 3 is missing 30/),
  );
  await holds("the killed replica's service controls are disabled", () =>
    lab.page.locator(id("replica-3-offline")).isDisabled(),
  );
  await lab.picture("store-killed");
  store.process.kill("SIGCONT");
  await holds("the replica restarts and catches up", async () => {
    const rows = await shown(lab);
    return rows.every(({ standing }) => standing === "online") && (await agrees(lab, store));
  });
  await holds("the page shows that the replica restarted", () => lab.is("replica-3", /restarted/));
  await lab.picture("store-back");
}

async function hiddenPage(lab) {
  let polls = 0;
  const count = (request) => {
    if (/\/api\/stores\/./.test(request.url())) polls += 1;
  };
  const hide = (hidden) =>
    lab.page.evaluate((hidden) => {
      Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, hidden);
  await hide(true);
  // The page polls once a second. Let any pending poll finish, then watch for longer than one interval.
  await flush(lab.page, 1100);
  lab.page.on("request", count);
  await flush(lab.page, 1500);
  await holds("a hidden page does not poll", async () => polls === 0, 0);
  await hide(false);
  await holds("polling resumes when the page is visible", async () => polls > 0);
  lab.page.off("request", count);
}

async function restart(lab, store) {
  await store.stop();
  await holds(
    "a stopped store is reported as unresponsive",
    async () =>
      (await lab.is("store-away", /The store has not responded.*last known state/)) &&
      (await lab.attribute("store", "answers")) === "false",
  );
  await holds("a stopped store is no longer listed", async () => {
    await lab.click("tab-services");
    return (await lab.page.locator(id(`store-${store.address}`)).count()) === 0;
  });
  await lab.picture("store-gone");
  const { address } = store;
  await store.up();
  await holds("the store restarts at the same address", async () => store.address === address);
  await holds(
    "the page recovers automatically",
    async () => (await lab.attribute("store", "answers")) === "true" && (await agrees(lab, store)),
  );
}

/** Adds stores by address: a non-loopback one, an unresponsive one and a malformed one. */
async function addedByAddress(lab) {
  const dead = await deadServer();
  const { address } = dead;
  await lab.click("watch-service");
  // 0.0.0.0 is not a loopback address, but a connection to it would reach the mock server.
  await lab.fill("watch-address", `http://0.0.0.0:${dead.port}`);
  await lab.click("watch-start");
  await holds("a non-loopback address is refused with a reason", () =>
    lab.is("watch-error", /not on this machine.*ssh -L/),
  );
  await holds("the refused address is not contacted", async () => dead.connections === 0, 0);
  await lab.picture("store-refused");
  await lab.fill("watch-address", `http://${address}/`);
  await lab.page.keyboard.press("Enter");
  await holds("an unresponsive address is reported", () =>
    lab.is("store-away", new RegExp(`No store is responding at ${address}`)),
  );
  await holds("the added address is listed", () => lab.seen(`store-${address}`));
  await lab.picture("store-nobody");
  await lab.click(`forget-${address}`);
  await holds("the added address can be removed", async () => {
    return (await lab.page.locator(id(`store-${address}`)).count()) === 0;
  });
  await lab.page.evaluate(() => {
    location.hash = "#/store/no-address";
  });
  await holds("the malformed-address error gives a valid example", async () =>
    /http:\/\/127\.0\.0\.1:40123/.test(await lab.page.locator(".centre").textContent()),
  );
}

async function layout(lab, store) {
  const { page } = lab;
  await page.evaluate((address) => {
    location.hash = `#/store/${address}`;
  }, store.address);
  await holds("the store is shown", async () => (await shown(lab)).length === 3);
  const width = () => page.locator(`${id("replica-1")} .segments`).evaluate((at) => at.offsetWidth);
  const before = await width();
  await lab.click("replica-1-offline");
  await holds(
    "replica 1 is offline",
    async () => (await lab.attribute("replica-1", "standing")) === "offline",
  );
  await holds(
    "the replica's service control keeps its width",
    async () => (await width()) === before,
  );
  await store.write(40, "look");
  const wide = () =>
    page.locator(id("store-stage")).evaluate((at) => at.scrollWidth <= at.clientWidth + 1);
  for (const [width, height] of full
    ? [
        [1920, 1080],
        [1280, 720],
        [900, 700],
        [400, 800],
      ]
    : [[400, 800]])
    for (const colorScheme of full ? ["light", "dark"] : ["dark"]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height });
      await holds(`nothing overflows at ${width} px in the ${colorScheme} theme`, wide);
      await lab.picture(`store-${width}-${colorScheme}`);
    }
  await holds("a narrow page collapses its panel", async () => !(await lab.seen("tab-services")));
  await page.getByLabel("Show the left panel").click();
  await holds("the panel can be opened as an overlay", () => lab.seen(`store-${store.address}`));
  await page.click(id(`store-${store.address}`));
  await page.evaluate(
    (address) => {
      location.hash = `#/store/${address}`;
    },
    (await deadServer()).address,
  );
  await holds("the panel closes after a selection", async () => !(await lab.seen("tab-services")));
  await page.setViewportSize({ width: 1280, height: 720 });
  await holds("a wide page shows the panel again", () => lab.seen("tab-services"));
  await page.evaluate((address) => {
    location.hash = `#/store/${address}`;
  }, store.address);
  await lab.click("replica-1-online");
}

async function main() {
  const store = new Store(join(sandbox, "shop"));
  await store.up();
  try {
    await visit(
      async (lab) => {
        for (const part of [discovery, writes, serviceModes, killedReplica, membership])
          await part(lab, store);
        for (const part of [hiddenPage, restart, layout, addedByAddress]) await part(lab, store);
      },
      { expected: BAD_REQUEST },
    );
  } finally {
    await store.stop();
  }
}

await finish(main);

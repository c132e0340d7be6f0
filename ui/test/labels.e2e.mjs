// Checks that the page's labels are true and complete: NATs, sizes, unmeasured values, outcomes and the lab's state.

import { cpSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { simulate } from "./oracle.mjs";
import { setDetails } from "./runs.mjs";
import { addExperiment, experiments } from "./sandbox.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

const EXAMPLES = fileURLToPath(new URL("../../examples/python/", import.meta.url));

function addExample(...files) {
  for (const file of files) cpSync(join(EXAMPLES, file), join(experiments, file));
}

/** Simulates a flood among three isolated peers, which reaches its time limit. */
function isolated(lab) {
  addExperiment(
    "split",
    `experiment(title = "Test", protocol = "flood", parameters = [count("peers", 3), expression("messages", "1")],
      topology = full(), check = [], faults = [at("0s", partition([1], [2], [3]))], stop = targets_met(within = "2s"))`,
  );
  return simulate(lab, "split", {}, 1);
}

async function nats(lab) {
  const values = { peers: 9, communities: 1, nat: "mixed", actions: 2 };
  const { link, trace } = await simulate(lab, "community", values, 1);
  await lab.load(`#/run/${link}/graph?peer=9`);
  await holds("a peer's caption has its NAT type", async () =>
    /^symmetric/.test(await lab.attribute("peer-9", "caption")),
  );
  await holds("the peers are listed by NAT type", async () => {
    return (await lab.attribute("knows-port-restricted", "peers")) === "6 7";
  });
  await holds("the peers that cannot reach a peer deliver nothing to it", async () => {
    const senders = trace.filter((e) => e.kind === "delivered" && e.peer === 9).map((e) => e.other);
    const never = await lab.attribute("knows-never", "peers");
    return never === "6 7 8" && senders.length > 0 && senders.every((peer) => peer < 6);
  });
  await lab.picture("nat");
  await lab.darkPicture("nat");
  await setDetails(lab.page, { peer: null, link: "6-9" });
  await holds("a link that NATs block says so", () => lab.is("link-now", /blocked by NATs/));
}

async function messageSize(lab) {
  addExample("abd.star", "abd.py");
  const { link, trace } = await simulate(lab, "abd", {}, 1);
  const sent = trace.find((e) => e.kind === "sent");
  await lab.load(`#/run/${link}/graph?event=${sent.id}`);
  await holds("a Python message shows as many bytes as its size", async () => {
    const rows = await lab.page.locator(".hex td:not(.quiet)").allTextContents();
    return rows.join("").replaceAll(/\s/g, "").length === 2 * sent.bytes;
  });
  await lab.picture("message");
  await setDetails(lab.page, { event: "5497559139048" });
  await holds("an unknown event is reported without its id", () =>
    lab.is("event-error", /^\D*no event\D*$/),
  );
}

async function launched(lab, simulated) {
  const { page } = lab;
  addExample("udp-flood.star", "udp_flood.py");
  await lab.load("#/experiment/udp-flood");
  await holds("a launched program has no simulated latency", async () =>
    /networkthe program's own sockets/.test(await page.textContent(".about .facts")),
  );
  const { link } = await simulate(lab, "udp-flood", { peers: 2 }, 1, {
    as: "processes",
    speed: "1",
  });
  await lab.load(`#/run/${link}/metrics?link=1-2`);
  await holds("a launched program shows only what it reports", async () => {
    if (!(await lab.seen("metrics")) || (await lab.number("messages-sent", "value")) === 0)
      return false;
    const shown = await page.locator(`.plots, .direction, ${id("band")}`).allTextContents();
    return !/lost|latency|in flight|healthy|\b0 B/i.test(shown.join());
  });
  await lab.picture("launched");
  await lab.load(`#/compare?runs=${simulated.link},${link}`);
  await holds("a comparison has no losses for a launched program", async () =>
    /^messages lost\d.*–$/.test(await page.textContent('[data-total="messages lost"]')),
  );
  await holds("a comparison lists the sides of a partition", () =>
    lab.is("compare-parameters", /peer 1 \| peer 2 \| peer 3(?! \|)/),
  );
  await lab.picture("compare-launched");
}

async function outcome(lab, { link }) {
  await lab.load(`#/run/${link}/graph`);
  await holds("a partition of all peers has no rest", () => lab.is("faults", /peer 2 \| peer 3$/));
  await holds("a long outcome is shown in full", () =>
    lab.page.locator(id("run-outcome")).evaluate((it) => {
      const fits = it.scrollWidth <= it.clientWidth && it.scrollHeight <= it.clientHeight;
      return fits && it.textContent.startsWith("Time limit");
    }),
  );
  await lab.picture("outcome");
}

async function loading(lab, { link }) {
  const opened = new Promise((done) => void lab.page.routeWebSocket(/\/live$/, done));
  await lab.page.waitForSelector(id("gallery"));
  await lab.load(`#/run/${link}/graph`);
  await holds("a graph without data says that it is loading", () => lab.seen("graph-loading"));
  (await opened).connectToServer();
  await holds("the notice goes when the graph is drawn", async () => {
    return (await lab.number("graph-canvas", "peers")) === 3 && !(await lab.seen("graph-loading"));
  });
}

await finish(() =>
  visit(
    async (lab, { server, open }) => {
      const split = await isolated(lab);
      for (const part of [nats, messageSize, launched, outcome]) await part(lab, split);
      await loading(await open(), split);
      await server.stop();
      await holds("a finished run says that the lab has stopped", () =>
        lab.is("run-notice", /The lab has stopped/),
      );
      await lab.picture("lab-stopped");
    },
    { expected: /status of 404|net::ERR_|WebSocket connection/ },
  ),
);

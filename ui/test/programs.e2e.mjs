// Browser tests of external programs as peers: a launched program, a new Python project and a Maelstrom test.

import { execFile } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { press, seekTo, setDetails } from "./runs.mjs";
import { addExperiment, bin, experiments, runs, sandbox } from "./sandbox.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

const EXAMPLES = fileURLToPath(new URL("../../examples/", import.meta.url));
const command = (...args) => promisify(execFile)(bin, args, { cwd: sandbox });
const ends = (lab, outcome) => async () =>
  (await lab.attribute("run-outcome", "outcome")) === outcome;

async function launched(lab) {
  for (const file of ["udp-flood.star", "udp_flood.py"])
    cpSync(join(EXAMPLES, "python", file), join(experiments, file));
  await lab.load("#/experiment/udp-flood");
  await lab.fill("param-peers", "4");
  await lab.fill("param-messages", "40");
  await lab.run();
  await holds("a peer's label shows progress", () => lab.is("peer-2", /messages: [1-9]\d*\/160/));
  await holds("links are drawn", async () => (await lab.number("graph-canvas", "edges-drawn")) > 0);
  await lab.picture("launched-running");
  await setDetails(lab.page, { peer: "4" });
  for (const status of ["paused", "up"]) {
    await press(lab.page, "p");
    await holds(`pressing p changes a process's status to ${status}`, async () => {
      return (await lab.attribute("inspector", "status")) === status;
    });
  }
  await holds("the run of launched programs completes", ends(lab, "completed"));
  await holds("all peers meet the target", () =>
    lab.is("run-outcome", /4 of 4 peers met target "messages"/),
  );
}

async function broken(lab) {
  const protocol = 'program(["python3", "-c", "import nowhere"])';
  const parameters = '[count("peers", 2)]';
  addExperiment(
    "broken",
    `experiment(title = "Broken", protocol = ${protocol}, parameters = ${parameters})`,
  );
  await lab.load("#/experiment/broken");
  await lab.run();
  await holds("an import error is shown", () => lab.is("run-error", /No module named 'nowhere'/));
  await lab.picture("launched-broken");
}

async function python(lab) {
  await command("new", "snake", "--python");
  cpSync(join(sandbox, "snake"), sandbox, { recursive: true });
  await lab.load("#/experiment/snake");
  await lab.run();
  await holds("the new Python project completes", ends(lab, "completed"));
  await holds("the Python project's 20 peers are drawn", async () => {
    return (await lab.number("graph-canvas", "peers")) === 20;
  });
  await setDetails(lab.page, { peer: "7" });
  await holds("the inspector shows a Python peer's state", () =>
    lab.is("state-tree", /hops\D*[1-9]/),
  );
  await lab.picture("python-state");
  await seekTo(lab.page, 0);
  await holds("the inspector shows the initial state", () => lab.is("state-tree", /hops\W*None/));
}

const HOSTS = `
import asyncio
from rumormill.asyncio import Host

async def respond(reader, writer):
    await reader.readuntil(b"\\r\\n\\r\\n")
    print("serving the price")
    writer.write(b"HTTP/1.1 503 Service Unavailable\\r\\n\\r\\n")

class Shop(Host):
    must_return = True

    async def main(self):
        if self.me == 1:
            return await asyncio.start_server(respond, port=80)
        reader, writer = await asyncio.open_connection("n1", 80)
        writer.write(b"GET /price HTTP/1.1\\r\\n\\r\\n")
        status = await reader.readline()
        await asyncio.sleep(1)
        assert b"200" in status, "the shop is closed"
`;

/** Checks the page of a failure on simulated hosts, which is the same for tokio, asyncio and whole programs. */
async function hosts(lab) {
  writeFileSync(join(experiments, "shop.py"), HOSTS);
  const rest =
    'parameters = [count("peers", 2)], topology = full(), check = ["no_task_has_failed"]';
  const protocol = 'python("shop.py")';
  addExperiment("shop", `experiment(title = "Shop", protocol = ${protocol}, ${rest})`);
  const args = ["run", join(experiments, "shop.star"), "--json", "--runs", runs];
  const run = basename(JSON.parse((await command(...args).catch((error) => error)).stdout).run);
  await lab.load(`#/run/${run}`);
  await holds("the explanation has the request, the log and the error, and no ACKs", async () => {
    const text = await lab.page.locator(id("failure")).innerText();
    const parts = ["GET /price", "serving the price", "the shop is closed"];
    return parts.every((part) => text.includes(part)) && !/sends TCP control/.test(text);
  });
  await lab.picture("hosts-failure");
  await lab.load(`#/run/${run}/graph`);
  await holds("the graph hides TCP's own segments at first", async () => {
    const hidden = lab.page.locator('.legend [aria-pressed="false"] .legend-name');
    return (await hidden.allTextContents()).join() === "TCP control";
  });
  await lab.picture("hosts-graph");
}

/** Checks that a failed `lin-kv` test opens in a view that matches the checker's results. */
async function witness(lab, results) {
  const { page } = lab;
  const { operations } = results.anomalies[0];
  const last = operations.reduce((one, other) => (one.completed > other.completed ? one : other));
  const part = (selector) => page.locator(`${id("failure")} ${selector}`);
  await lab.load(`#/run/${basename(results.run)}`);
  await holds("each operation of the witness is a bar in its client's row", async () => {
    const texts = await part("svg text").allTextContents();
    return operations.every(
      (of) =>
        texts.some((text) => text.startsWith(`#${of.id} ${of.f}`)) &&
        texts.includes(`c${5 + (of.process % 10)} → n${of.process % 5}`),
    );
  });
  await holds("the operation that cannot be placed contradicts the state", async () => {
    const state = (await part(".model-state title").allTextContents()).at(-1);
    const seen = [last.result[1]].flat()[0] ?? "nil";
    const legend = await part(".linearization").innerText();
    return legend.includes(`#${last.id} key ${last.argument[0]}:`) && state !== String(seen);
  });
  await holds("the violation has the time of that operation's reply", async () => {
    const [{ at_s }] = JSON.parse(readFileSync(join(results.run, "run.json"), "utf8")).violations;
    return Math.abs(at_s - last.times[1] / 1e9) < 1e-6;
  });
  await holds("the header counts only the nodes", async () => {
    const header = await page.locator(".header").innerText();
    return header.includes("5 nodes") && !/peers|reporter|done/.test(header);
  });
  await lab.picture("maelstrom-witness");
  await lab.darkPicture("maelstrom-witness");
  await part(".message.culprit text").first().click();
  await holds("a click on the reply shows its body", () => lab.is("event", /in_reply_to/));
  await lab.picture("maelstrom-reply");
  await page.close();
}

async function maelstrom(lab, open) {
  const flags = "-w lin-kv --node-count 5 --concurrency 2n --rate 100 --time-limit 2 --seed 1";
  const node = ["--bin", join(EXAMPLES, "maelstrom/node.py"), "lin-kv", "broken"];
  const args = ["maelstrom", "test", "--json", "--runs", runs, ...flags.split(" "), ...node];
  const results = JSON.parse((await command(...args).catch((error) => error)).stdout);
  await witness(await open(), results);
  await lab.load(`#/run/${basename(results.run)}/graph`);
  await holds("the Maelstrom test is shown as violated", ends(lab, "violated"));
  await holds("the anomaly is listed", () => lab.is("violations", /nonlinearizable/));
  await holds("nodes are labelled with their names", () => lab.is("peer-2", /n1/));
  await holds("every message is counted", async () => {
    const { clients, servers } = results.messages;
    return (await lab.number("messages-sent", "value")) === clients + servers;
  });
  await lab.picture("maelstrom");
  await lab.page.goto(`file://${join(results.run, "timeline.html")}`);
  await holds("the timeline shows the witness", async () => {
    const shown = await lab.page.locator(".witness").count();
    return shown > 0 && shown === results.anomalies[0].operations.length;
  });
  await lab.picture("history-timeline");
}

await finish(() =>
  visit(async (lab, { open }) => {
    for (const part of [launched, broken, python, hosts, maelstrom]) await part(lab, open);
  }),
);

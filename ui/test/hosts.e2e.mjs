// Browser tests of the view of a host: its log, and its files, processes and connections at the cursor.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ask, cursorOf, post, runInAddress } from "./runs.mjs";
import { addExperiment, experiments } from "./sandbox.mjs";
import { finish, holds, id, skip } from "./steps.mjs";
import { visit } from "./visit.mjs";

const DB = String.raw`
import os, socket, time
listener = socket.create_server(("", 7000))
journal = os.open("journal", os.O_WRONLY | os.O_CREAT)
os.write(journal, b"x" * 100)
os.sync()
print("has synced <img src=x> \x1b[2J peer 2", flush=True)
connection = listener.accept()
os.write(journal, b"y" * 23)
for number in range(300):
    open(f"empty-{number}", "w").close()
print("has appended", flush=True)
time.sleep(60)
`;

const EXPERIMENT = `experiment(
    title = "Journal",
    protocol = servers([
        host("db", ["python3", "-S", "db.py"]),
        host("web", ["bash", "-c", "sleep 1; exec 3<>/dev/tcp/db/7000; seq -f line-%g 100000; sleep 60"]),
    ]),
    parameters = [count("peers", 2)],
    topology = full(),
    faults = [at("2s", crash(1)), at("3s", wait())],
)`;

const lines = (lab) => lab.page.locator(`${id("host-log")} button`);
const line = (lab, hasText) => lines(lab).filter({ hasText });

async function state(lab) {
  await holds("output stays text, and keeps its own words", () =>
    lab.is("host-log", /has synced <img src=x> \\u001b\[2J peer 2/),
  );
  await line(lab, "has appended").click();
  await holds("a click on a line moves the cursor", async () => {
    const time = await line(lab, "has appended").locator(".number").textContent();
    return (await cursorOf(lab.page)).t.toFixed(6) === time;
  });
  await holds("the process is listed", () => lab.is("host-processes", /python3 -S \S*db\.py/));
  await holds("a connection names its ends", () => lab.is("host-connections", /db:7000 ↔ web:\d+/));
  await lab.page.locator(`${id("host-files")} button`).click();
  await holds("the file with unsynced bytes is the first of a bounded list", () =>
    lab.is("host-files", /unsynced[\w/]*journal123\sB100\sB23\sB.*and \d+ more/),
  );
  await lab.picture("host");
  await lab.darkPicture("host");
  await line(lab, "has synced").click();
  await holds("earlier, the whole file is durable", () =>
    lab.is("host-files", /journal100\sB100\sB(?!\d)/),
  );
  await holds("later lines are marked", async () => {
    return (await line(lab, "has appended").getAttribute("data-future")) === "true";
  });
  await line(lab, "db crashes").click();
  await holds("after its crash, the host has no process", () =>
    lab.is("host-state", /is down.*wait innone/),
  );
  await lab.load(`#/run/${runInAddress(lab.page)}/hosts`);
  await holds("the power cut has a link", () =>
    lab.is("before-crash", /db just before the power cut/),
  );
  await lab.click("before-crash");
  await holds("the link shows the running host with its unsynced bytes", () =>
    lab.is("host-state", /journal123\sB100\sB23\sB.*python3/),
  );
}

async function longLog(lab) {
  await lab.page.selectOption(id("host"), { label: "web" });
  await holds("of 100,000 lines and a fault, only those near the cursor are drawn", async () => {
    const isWhole = (await lab.number("host-log", "count")) === 100_001;
    return isWhole && (await lines(lab).count()) < 60 && lab.is("host-log", /line-100000/);
  });
  await lab.fill("host-filter", "LINE-5432");
  await holds("the filter keeps its matches and the faults", async () => {
    return (await lab.number("host-log", "count")) === 11 + 1;
  });
  await line(lab, "line-54325").click();
  await holds("of lines that share an event, the clicked one is current", async () => {
    return (await line(lab, "line-54325").getAttribute("aria-current")) === "true";
  });
  await lab.picture("host-filter");
}

async function names(lab) {
  await holds("the timeline names the host", () =>
    lab.page.locator('.marks [aria-label*="db crashes"]').count(),
  );
  await lab.click("view-log");
  await lab.page.selectOption(id("log-kind"), "fault");
  await holds("the event log names the host", () => lab.is("log", /db crashes/));
  await holds("a host that does not exist is refused", async () => {
    const run = runInAddress(lab.page);
    const answers = await Promise.all(
      ["host", "output"].map((it) => ask(lab.page, `runs/${run}/${it}?peer=3`)),
    );
    return answers.every(({ status }) => status === 404);
  });
}

async function namesElsewhere(lab) {
  const { page } = lab;
  const first = runInAddress(page);
  await lab.load(`#/run/${first}/spacetime?find=${encodeURIComponent("crashed peer db")}`);
  await holds("Space-time's search knows the hosts", async () => {
    return (await lab.number("found-words", "count")) === 1;
  });
  const change = { at_s: 0.5, faults: [{ kill: { peers: { numbers: [1] } } }], speed: "max" };
  const { run } = await post(page, `runs/${first}/branch`, change);
  await lab.load(`#/compare?runs=${first},${run}`);
  await holds("so does Compare", async () => {
    return /\bdb\b/.test(await page.locator('[data-side="B"]').textContent());
  });
}

async function all(lab) {
  writeFileSync(join(experiments, "db.py"), DB);
  addExperiment("journal", EXPERIMENT);
  const { run } = await post(lab.page, "runs", { experiment: "journal", speed: "max" });
  await lab.load(`#/run/${run}`);
  await lab.page.waitForSelector(id("run-outcome"));
  await lab.click("view-hosts");
  await state(lab);
  await longLog(lab);
  await names(lab);
  await namesElsewhere(lab);
}

await finish(async () => {
  if (process.platform !== "linux" || process.arch !== "x64")
    return skip("hosts", "they need Linux on x86-64");
  await visit(all, { expected: /status of 404/ });
});

// Browser tests of a Compose file's table of faults: from the landing page to the replay of a cell.

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { sandbox } from "./sandbox.mjs";
import { finish, holds, id, skip } from "./steps.mjs";
import { visit } from "./visit.mjs";

const PACK = fileURLToPath(new URL("../../examples/compose/pack.py", import.meta.url));

/** api is unhealthy for good once db has restarted. */
const FILE = `
x-rumormill: {outage: 3s, stay: 2s, within: 10s}
x-all: &all {image: "sh:1", volumes: ["state:/state"], stop_grace_period: 1s}
services:
  db:
    <<: *all
    command: [sh, -c, "test -e /state/first && : >/state/again; : >/state/first; exec sleep infinity"]
  api:
    <<: *all
    command: sleep infinity
    healthcheck: {test: "test ! -e /state/again", interval: 4s, retries: 1}
volumes: {state: }
`;

function writeProject() {
  process.env.RUMORMILL_CACHE = join(sandbox, "cache");
  writeFileSync(join(sandbox, "compose.yaml"), FILE);
  mkdirSync(join(sandbox, "images"));
  const options = ["--tag", "sh:1", "--program", "sh", "--program", "sleep"];
  execFileSync("python3", ["-B", PACK, "images/sh.tar", ...options], { cwd: sandbox });
}

async function all(lab) {
  const cellOfApi = (fault) => lab.page.locator(`[data-fault="${fault}"] button`).nth(1);
  await holds("the landing page offers the folder's Compose file", () => lab.seen("try-faults"));
  await lab.picture("table-landing");
  await lab.click("try-faults");
  await holds("a harmless fault leaves api unaffected", async () => {
    return (await cellOfApi("freeze db for 2s").textContent()) === "unaffected";
  });
  await holds("the failure is named by its row", () => lab.is("job-lines", /stop db for 2s/));
  await holds("no seed is said to pass", async () => !(await lab.is("job", /No failure/)));
  await lab.picture("table");
  await lab.darkPicture("table");
  await lab.click("only-failing");
  await holds("the filter keeps the failing rows", async () => {
    return (await lab.page.locator("[data-fault]").count()) === 6;
  });
  await cellOfApi("kill db for 2s").click();
  await holds("a cell replays its row, and opens the log of its service", () =>
    lab.is("host-log", /api is well.*db is killed.*api never recovers/),
  );
  await holds("the timeline has the change in health", () =>
    lab.page.locator(`${id("mark-health")}[aria-label*="s: api never recovers"]`).count(),
  );
  await lab.picture("table-replay");
}

await finish(async () => {
  if (process.platform !== "linux" || process.arch !== "x64")
    return skip("the table", "it needs Linux on x86-64");
  writeProject();
  await visit(all);
});

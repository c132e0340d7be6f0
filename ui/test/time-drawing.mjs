// Prints the seconds from opening a recorded run in the lab until its graph shows all peers and
// links. Usage: node time-drawing.mjs RUN_FOLDER PEERS. `cargo xtask bench all` runs it.

import { cpSync } from "node:fs";
import { basename, join } from "node:path";
import { runs } from "./sandbox.mjs";
import { visit } from "./visit.mjs";

const [folder, peers] = process.argv.slice(2);
const name = basename(folder);
cpSync(folder, join(runs, name), { recursive: true });

function isDrawn(peers) {
  const drawn = document.querySelector('[data-testid="graph-canvas"]')?.dataset;
  return drawn?.peers === peers && drawn.edgesKnown > 0 && drawn.edgesDrawn === drawn.edgesKnown;
}

await visit(async (lab) => {
  const began = performance.now();
  await lab.load(`#/run/${name}/graph`);
  await lab.page.waitForFunction(isDrawn, peers);
  console.log(`seconds: ${(performance.now() - began) / 1000}`);
});

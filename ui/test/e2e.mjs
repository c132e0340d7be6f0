// Runs the browser tests, several files at once, and adds up their results.
//
// Usage: node test/e2e.mjs [NAME...]    for example: node test/e2e.mjs time graph
//
// RUMORMILL_BIN   the binary under test (required); each file starts its own lab with it
// RUMORMILL_FULL  1 adds repeats: more themes, viewports and samples, and very large runs
// SCREENSHOTS     a directory for screenshots; without it, none are taken
// CHROMIUM        the browser, if neither chromium-headless-shell nor chromium is on PATH
// E2E_JOBS        how many files run at once; by default one more than there are cores

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";

const HERE = fileURLToPath(new URL("./", import.meta.url));
const SUFFIX = ".e2e.mjs";
/** The slowest test files, which start first. */
const SLOW = [
  "programs",
  "charts",
  "store",
  "time",
  "protocol",
  "graph",
  "manual-faults",
  "tracker",
  "spacetime",
];
const TIMEOUT_MS = 15 * 60_000;

const jobs = Number(process.env.E2E_JOBS ?? availableParallelism() + 1);
if (!Number.isInteger(jobs) || jobs < 1) throw new Error("E2E_JOBS must be a positive integer");

/** The running test processes. Each leads a process group that contains its lab and servers. */
const running = new Set();
function killGroup(child) {
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch {
    // Ignore the error: every process in the group has already exited.
  }
}
process.on("exit", () => running.forEach(killGroup));
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(130));

/** Runs one test file, buffering its output so that parallel tests do not interleave. */
async function run(name) {
  const start = Date.now();
  const stdio = ["ignore", "pipe", "pipe"];
  const child = spawn(process.execPath, [HERE + name + SUFFIX], { stdio, detached: true });
  running.add(child);
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text) => {
      output += text;
    });
  const timer = setTimeout(() => killGroup(child), TIMEOUT_MS);
  child.on("exit", () => killGroup(child));
  const [code, signal] = await once(child, "close");
  clearTimeout(timer);
  running.delete(child);
  // A file that crashes or times out prints no totals and counts as one failure.
  const [line = "", ...counts] = /^(\d+) passed, (\d+) failed, (\d+) skipped\n/m.exec(output) ?? [];
  const [passed = 0, failed = 1, skipped = 0] = counts.map(Number);
  const report = line
    ? output.replace(line, "")
    : `FAILED  it ended without a result (${signal ?? `exit code ${code}`})\n${output.replace(/^/gm, "  ")}`;
  // `cargo xtask test` repeats each FAILED line with the indented lines that follow it.
  const file = name + SUFFIX;
  console.log(`\n${file}\n${report.replace(/^FAILED {2}/gm, `$&${file}: `).trimEnd()}`);
  const seconds = (Date.now() - start) / 1000;
  return { name, passed, failed: Math.max(failed, code === 0 ? 0 : 1), skipped, seconds };
}

const files = (await readdir(HERE)).filter((file) => file.endsWith(SUFFIX));
const known = files.map((file) => file.slice(0, -SUFFIX.length)).sort();
const wanted = process.argv.length > 2 ? process.argv.slice(2) : known;
const unknown = wanted.find((name) => !known.includes(name));
if (unknown) throw new Error(`unknown test "${unknown}"; the tests are ${known.join(", ")}`);

const queue = [...new Set([...SLOW.filter((name) => wanted.includes(name)), ...wanted])];
const results = [];
const worker = async () => {
  while (queue.length > 0) results.push(await run(queue.shift()));
};
await Promise.all(Array.from({ length: jobs }, worker));

const format = (of) => `${of("passed")} passed, ${of("failed")} failed, ${of("skipped")} skipped`;
const sum = (key) => results.reduce((total, result) => total + result[key], 0);
console.log("");
for (const result of results.sort((a, b) => b.seconds - a.seconds)) {
  const head = `${result.failed ? "FAILED" : "ok    "}  ${result.name.padEnd(10)}`;
  console.log(
    `${head} ${result.seconds.toFixed(1).padStart(6)} s  ${format((key) => result[key])}`,
  );
}
console.log(format(sum));
process.exitCode = sum("failed") === 0 ? 0 : 1;

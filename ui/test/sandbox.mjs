// The private environment of one test file: its directories, its lab and its mock servers.
// Test files run concurrently, so they share nothing.

import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";

if (!process.env.RUMORMILL_BIN)
  throw new Error("set RUMORMILL_BIN to the rumormill binary, or run `cargo xtask test`");

/** The binary under test. */
export const bin = resolve(process.env.RUMORMILL_BIN);
/** Whether to run the full suite, which adds themes, viewports, samples and very large runs. */
export const full = process.env.RUMORMILL_FULL === "1";
/** A temporary directory that is removed when this process exits. */
export const sandbox = mkdtempSync(join(tmpdir(), "rumormill-e2e-"));
/** Where the lab records its runs. */
export const runs = join(sandbox, "runs");
/** Where the lab finds and saves experiments, in addition to the built-in ones. */
export const experiments = join(sandbox, "experiments");

for (const folder of [runs, experiments]) mkdirSync(folder);
// Isolate service discovery, which uses these two directories, from other tests.
process.env.TMPDIR = sandbox;
delete process.env.XDG_RUNTIME_DIR;
process.on("exit", () => rmSync(sandbox, { recursive: true, force: true, maxRetries: 3 }));

export function addExperiment(name, source) {
  writeFileSync(join(experiments, `${name}.star`), source);
}

/**
 * Reserves a loopback port for a server that restarts, until this process exits. An ephemeral port could be assigned to
 * another program while the server is down. As in the Rust tests (tests/kit/src/ports.rs), binding UDP port `port + 1`
 * acts as a lock against other tests.
 */
export async function reservePort() {
  for (let nth = 0; nth < 500; nth += 1) {
    const port = 10_000 + 2 * ((process.pid * 7 + nth) % 500);
    const [lock, probe] = [createSocket("udp4").unref(), createServer()];
    try {
      await once(lock.bind(port + 1, "127.0.0.1"), "listening");
      await once(probe.listen(port, "127.0.0.1"), "listening");
      await once(probe.close(), "close");
      return port;
    } catch {
      lock.close();
    }
  }
  throw new Error("no port from 10000 to 10999 is free");
}

/** Starts a lab. `stop` shuts it down and `kill` crashes it; both wait for it to exit. */
export async function startLab({ port = 0, args = [] } = {}) {
  const baseArgs = ["--listen", `127.0.0.1:${port}`, "--runs", runs, "--experiments", experiments];
  const child = spawn(bin, ["lab", "--no-open", ...baseArgs, ...args], {
    cwd: sandbox,
    stdio: ["ignore", "pipe", "pipe"],
  });
  const exited = once(child, "exit");
  const lines = [];
  const url = await new Promise((found, failed) => {
    exited.then(() => failed(new Error(`the lab did not start: ${lines.join("\n")}`)), failed);
    for (const input of [child.stdout, child.stderr])
      createInterface({ input }).on("line", (line) => {
        lines.push(line);
        const address = /http:\/\/\S+/.exec(line);
        if (address) found(address[0]);
      });
  });
  const stop = async () => {
    if (child.killed) return;
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), 60_000);
    const [, signal] = await exited;
    clearTimeout(timer);
    if (signal === "SIGKILL") throw new Error("the lab did not exit after SIGTERM");
  };
  const kill = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  return { url, lines, stop, kill };
}

/** Mocks a dead service by resetting every connection. It keeps the port bound so that no other program takes it. */
export async function deadServer() {
  const dead = { connections: 0 };
  const server = createServer((socket) => {
    dead.connections += 1;
    socket.resetAndDestroy();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  dead.port = server.address().port;
  dead.address = `127.0.0.1:${dead.port}`;
  return dead;
}

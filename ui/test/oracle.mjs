// Test oracle: computes expected values from a run's CSV export. It is naive and independent of the lab's index, so the
// two are unlikely to share a bug.

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { bin, runs, sandbox } from "./sandbox.mjs";
import { until } from "./steps.mjs";

const COUNT_BITS = 40n;
const COUNT_MASK = (1n << COUNT_BITS) - 1n;

/** Splits a CSV line into fields, handling quotes as in RFC 4180. */
function fields(line) {
  if (!line.includes('"')) return line.split(",");
  const out = [];
  let field = "";
  let quoted = false;
  for (let i = 0; i < line.length; i++) {
    const c = line[i];
    if (quoted && c === '"' && line[i + 1] === '"') field += line[i++];
    else if (c === '"') quoted = !quoted;
    else if (c === "," && !quoted) {
      out.push(field);
      field = "";
    } else field += c;
  }
  return [...out, field];
}

/** Parses an export into events in the lab's JSON shape, in file order. */
function parseCsv(text) {
  const [head, ...lines] = text.split(/\r?\n/).filter(Boolean);
  const names = head.split(",");
  return lines.map((line) => {
    const of = Object.fromEntries(fields(line).map((value, i) => [names[i], value]));
    return {
      ...{ id: of.id, ns: Number(of.time_ns), t: Number(of.time_ns) / 1e9, peer: Number(of.peer) },
      ...{ community: of.community, kind: of.kind, other: of.other ? Number(of.other) : null },
      ...{ cause: of.cause || null, name: of.name, value: Number(of.value), goal: Number(of.goal) },
      ...{ bytes: Number(of.bytes), text: of.text },
    };
  });
}

/** Returns a recorded run's events, as exported by the command line. */
export function eventsOf(run) {
  const args = ["export", run, "--runs", runs, "--format", "csv"];
  return parseCsv(execFileSync(bin, args, { maxBuffer: 1 << 30, encoding: "utf8" }));
}

/** Simulates an experiment on the command line, records it in the lab's directory, and returns the run's id. */
export function make(experiment, ...args) {
  const options = ["run", experiment, "--record", runs, "--json", ...args];
  return basename(JSON.parse(execFileSync(bin, options, { encoding: "utf8", stdio: "pipe" })).run);
}

/** Simulates an experiment given as source; returns the run's id and its events. */
export function record(source, seed) {
  const file = join(sandbox, "test.star");
  writeFileSync(file, source);
  const id = make(file, "--seed", String(seed));
  return { id, trace: eventsOf(id) };
}

/** Starts a recorded run through the lab's API; returns its id. */
export async function startRun(lab, order) {
  const { run, error } = await lab.page.evaluate(
    async (order) => {
      const init = { method: "POST", headers: { "Content-Type": "application/json" } };
      return (await fetch("/api/runs", { ...init, body: JSON.stringify(order) })).json();
    },
    { as: "sim", speed: "max", record: true, ...order },
  );
  if (!run) throw new Error(error?.message ?? "the run did not start");
  return run;
}

/** Runs an experiment in the lab to its end; returns the run with its events as `trace`. */
export async function simulate(lab, experiment, values, seed, options = {}) {
  const id = await startRun(lab, { experiment, values, seed, ...options });
  const run = await until(async () => {
    const now = await lab.page.evaluate(async (id) => (await fetch(`/api/runs/${id}`)).json(), id);
    return now.state === "ended" && now.folder && now;
  });
  return { ...run, trace: eventsOf(basename(run.folder)) };
}

export const peerOf = (id) => Number(BigInt(id) >> COUNT_BITS);
export const countOf = (id) => Number(BigInt(id) & COUNT_MASK);
export const idOf = (peer, count) => String((BigInt(peer) << COUNT_BITS) | BigInt(count));

export function byId(events) {
  return new Map(events.map((event) => [event.id, event]));
}

/** Pairs each send with its outcome: [sent, delivered or dropped or null]. */
export function messages(events) {
  const ends = new Map();
  for (const event of events)
    if ((event.kind === "delivered" || event.kind === "dropped") && event.cause)
      if (!ends.has(event.cause)) ends.set(event.cause, event);
  return events.filter((e) => e.kind === "sent").map((sent) => [sent, ends.get(sent.id) ?? null]);
}

/** Returns an event and its causal past or future, following causes and each peer's program order. */
export function cone(events, id, direction) {
  const known = byId(events);
  const atPeer = new Map();
  for (const event of events) {
    if (!atPeer.has(event.peer)) atPeer.set(event.peer, []);
    atPeer.get(event.peer).push(event.id);
  }
  const effects = new Map();
  for (const event of events) {
    if (!event.cause) continue;
    if (!effects.has(event.cause)) effects.set(event.cause, []);
    effects.get(event.cause).push(event.id);
  }
  for (const ids of atPeer.values()) ids.sort((a, b) => countOf(a) - countOf(b));
  const indices = new Map();
  for (const ids of atPeer.values()) for (const [i, at] of ids.entries()) indices.set(at, i);
  const next = (at) => {
    const event = known.get(at);
    const along = atPeer.get(event.peer)[indices.get(at) + (direction === "past" ? -1 : 1)];
    const across =
      direction === "past" ? (event.cause ? [event.cause] : []) : (effects.get(at) ?? []);
    return [along, ...across].filter((to) => to !== undefined && known.has(to));
  };
  const seen = new Set([id]);
  const open = [id];
  while (open.length > 0)
    for (const to of next(open.pop()))
      if (!seen.has(to)) {
        seen.add(to);
        open.push(to);
      }
  return seen;
}

/** Returns an event's causal chain from the last periodic timer. Assumes the run has no clients. */
export function path(events, id) {
  const known = byId(events);
  const out = [];
  for (let at = known.get(id); at; at = at.cause ? known.get(at.cause) : undefined) out.unshift(at);
  const isRepeated = (event, i) => event.kind === "timer" && out[i - 1]?.kind === "timer";
  return out.slice(Math.max(0, out.findLastIndex(isRepeated)));
}

/** Pairs each `a` with the first `b` within `within_s` seconds after it, by default on the same peer. */
export function followed(events, a, b, within_s, same = true) {
  const sorted = [...events].sort((x, y) => x.ns - y.ns);
  const out = [];
  for (const first of sorted.filter(a)) {
    const second = sorted.find(
      (e) =>
        e.id !== first.id &&
        after(first, e) &&
        e.ns - first.ns <= within_s * 1e9 &&
        (!same || e.peer === first.peer) &&
        b(e),
    );
    if (second) out.push([first, second]);
  }
  return out;
}

function after(first, second) {
  if (first.peer === second.peer) return countOf(second.id) > countOf(first.id);
  return second.ns > first.ns;
}

/** Maps each peer to its active states at time `t`, outermost first. */
export function statesAt(events, t) {
  const active = new Map();
  for (const event of events) {
    if (event.t > t) continue;
    const now = active.get(event.peer) ?? [];
    if (event.kind === "entered")
      active.set(event.peer, [...now.filter((s) => s !== event.name), event.name]);
    if (event.kind === "exited")
      active.set(
        event.peer,
        now.filter((s) => s !== event.name),
      );
    if (event.kind === "crashed") active.set(event.peer, []);
  }
  return active;
}

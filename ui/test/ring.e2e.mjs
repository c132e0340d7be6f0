// Checks overlay links, ring positions and lookup hops against the recording, at the end and at earlier times.

import { byId, simulate } from "./oracle.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

const PEERS = 24;
const ENDS = ["started", "restarted", "crashed", "stopped"];

/** Maps "peer relation" to that peer's neighbors at time `t`. */
function knownAt(trace, t) {
  const known = new Map();
  for (const event of trace) {
    if (event.t > t) continue;
    if (event.kind === "related") known.set(`${event.peer} ${event.name}`, event.text);
    if (ENDS.includes(event.kind))
      for (const key of known.keys()) if (key.startsWith(`${event.peer} `)) known.delete(key);
  }
  return new Map([...known].filter(([, text]) => text !== ""));
}

/** Returns each peer's reported position, in layout coordinates. */
function positionsOf(trace) {
  const placed = trace.filter((event) => event.kind === "note" && event.name === "position");
  return new Map(placed.map((event) => [event.peer, event.text.split(" ").map((n) => 2 * n - 1)]));
}

/** Reloads the page at a run's graph view. */
async function open(lab, run, query = "") {
  await lab.load(`#/run/${run.id}/graph${query}`);
  await lab.page.waitForSelector(id("graph-canvas"));
}

/** The legend's count of each relation, and one peer's successor list, match the recording. */
async function relations(lab, run, t, when) {
  const known = knownAt(run.trace, t);
  for (const name of ["successor", "finger"]) {
    const lists = [...known].filter(([key]) => key.endsWith(` ${name}`));
    const links = lists.reduce((sum, [, text]) => sum + text.split(" ").length, 0);
    await holds(`${links} ${name} links are counted ${when}`, async () => {
      return links > 0 && (await lab.number(`relation-${name}`, "links")) === links;
    });
  }
  const [key, others] = [...known].find(([key]) => key.endsWith(" successor"));
  const [peer] = key.split(" ");
  await open(lab, run, `?peer=${peer}${Number.isFinite(t) ? `&t=${t}` : ""}`);
  await holds(`the successors of peer ${peer} are ${others} ${when}`, async () => {
    return (await lab.attribute("knows-successor", "peers")) === others;
  });
}

/** Each peer is drawn at the angle that it reported, on the circle or radially outside it. */
async function positions(lab, run) {
  const expected = positionsOf(run.trace);
  await holds("the protocol's own layout is the default", async () => {
    return (await lab.attribute("graph-canvas", "layout")) === "own";
  });
  await holds("every peer is at its reported position on the ring", async () => {
    const placed = await lab.page.evaluate(() => {
      const { units, coords } = globalThis.rumormillGraph.placed;
      return [...units].map((unit, i) => [unit, coords[2 * i], coords[2 * i + 1]]);
    });
    const isPlaced = ([peer, x, y]) => {
      const [tx, ty] = expected.get(peer) ?? [0, 0];
      return Math.abs(Math.atan2(x * ty - y * tx, x * tx + y * ty)) < 0.001;
    };
    return placed.length === PEERS && expected.size === PEERS && placed.every(isPlaced);
  });
}

/** Counts the consecutive messages in the causal chain that ends at a lookup's final event. */
function hopsTo(trace, event) {
  const events = byId(trace);
  let hops = 0;
  for (let at = events.get(event.cause); at; at = events.get(at.cause)) {
    if (!["sent", "delivered"].includes(at.kind)) break;
    if (at.kind === "sent") hops += 1;
  }
  return hops;
}

async function lookupHops(lab, run) {
  const found = run.trace.filter((event) => event.kind === "indicated" && event.name === "Found");
  const far = found.map((event) => [event, hopsTo(run.trace, event)]);
  const [event, hops] = far.reduce((most, one) => (one[1] > most[1] ? one : most));
  await open(lab, run, `?event=${event.id}`);
  await holds(`the ${hops} messages of a lookup are drawn`, async () => {
    return hops > 2 && (await lab.number("graph-hops", "hops")) === hops;
  });
  await lab.picture("ring-lookup");
}

async function bars(lab, run) {
  await open(lab, run, "?bar=successors&peer=3");
  const last = new Map();
  for (const event of run.trace)
    if (event.kind === "measured" && event.name === "successors") last.set(event.peer, event.value);
  await holds("the summary gives the longest bar's value", async () => {
    const most = Math.max(...last.values());
    return most > 0 && (await lab.is("graph-related", new RegExp(`Longest bar: ${most}$`)));
  });
  await lab.picture("ring-bars");
}

async function replicaSets(lab) {
  const run = await simulate(lab, "dht", { peers: PEERS, operations: 5 }, 5);
  const reported = [...knownAt(run.trace, Number.POSITIVE_INFINITY)];
  const [key, others] = reported.find(([key]) => key.endsWith(" copy"));
  const [peer] = key.split(" ");
  await open(lab, run, `?peer=${peer}`);
  await holds(`the replicas of peer ${peer}'s range are ${others}`, async () => {
    return others.includes(" ") && (await lab.attribute("knows-copy", "peers")) === others;
  });
  await lab.picture("ring-copies");
}

async function reasons(lab) {
  const run = await simulate(lab, "overlay", { peers: 12, crashes: 0, seconds: 20 }, 5);
  const notes = run.trace.filter(
    ({ kind, text }) => kind === "note" && /^link to \d+: /.test(text),
  );
  const { peer, text } = notes.at(-1);
  const [, other, why] = text.match(/^link to (\d+): (.*)$/);
  await open(lab, run, `?link=${peer}-${other}`);
  await holds(`the inspector shows why ${peer} linked to ${other}`, async () => {
    const shown = lab.page.locator(`${id("link-why")}[data-from="${peer}"][data-to="${other}"]`);
    return ((await shown.textContent({ timeout: 1000 }).catch(() => "")) ?? "").includes(why);
  });
  await lab.picture("overlay-link");
}

await finish(() =>
  visit(async (lab) => {
    const run = await simulate(lab, "ring", { peers: PEERS, lookups: 5, crashes: 2 }, 5);
    await open(lab, run);
    await positions(lab, run);
    await lab.picture("ring");
    await relations(lab, run, Number.POSITIVE_INFINITY, "at the end");
    // Check a time between a peer's crash and its restart.
    const crash = run.trace.find((event) => event.kind === "crashed");
    const t = Number((crash.t + 0.9).toFixed(3));
    await open(lab, run, `?t=${t}`);
    await relations(lab, run, t, `at ${t} s`);
    await lookupHops(lab, run);
    await bars(lab, run);
    await replicaSets(lab);
    await reasons(lab);
  }),
);

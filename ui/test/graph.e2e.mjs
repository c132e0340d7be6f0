// Checks the graph view against the trace: layouts, links, search, paths, lasso, groups, partitions and cells.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { large } from "./large.mjs";
import { eventsOf, make, record } from "./oracle.mjs";
import { full, runs } from "./sandbox.mjs";
import { finish, flush, holds, id, Lab, skip } from "./steps.mjs";
import { visit } from "./visit.mjs";

const REGIONS = ["europe", "america", "asia", "africa", "oceania"];
const WORLD = `experiment(
    title = "Flood around the world",
    about = "Peers in five regions; split in halves from 60 ms on.",
    protocol = "flood",
    parameters = [
        count("peers", 40, min = 2, help = "Number of peers"),
        expression("messages", "1 if peerid == 1 else 0", variables = ["peerid"], help = "Messages"),
    ],
    network = latency(regions = {
        ("europe", "europe"): "10ms", ("america", "america"): "15ms", ("asia", "asia"): "20ms",
        ("africa", "africa"): "20ms", ("oceania", "oceania"): "10ms", ("europe", "america"): "45ms",
        ("europe", "asia"): "90ms", ("europe", "africa"): "50ms", ("europe", "oceania"): "140ms",
        ("america", "asia"): "80ms", ("america", "africa"): "95ms", ("america", "oceania"): "100ms",
        ("asia", "africa"): "110ms", ("asia", "oceania"): "60ms", ("africa", "oceania"): "160ms",
    }, jitter = 0.1),
    topology = random_graph(6),
    faults = [at("60ms", partition(halves()))],
    stop = targets_met(within = "60s"),
)
`;

/** Returns "from-to" for each link that carried a message in the trace. */
function linksOf(events) {
  const sent = events.filter((e) => e.kind === "sent" && e.other !== null && e.other !== e.peer);
  return new Set(sent.map((e) => `${e.peer}-${e.other}`));
}

/** A page of the lab, with access to the graph's layout. */
class Graph extends Lab {
  open = async (run, query = "") => {
    await this.load(`#/run/${run}/graph${query}`);
    await this.page.waitForSelector(id("graph-canvas"));
  };
  /** Returns [id, x, y] for each peer or group in the graph, in layout coordinates. */
  coords = () =>
    this.page.evaluate(() => {
      const { units, coords } = globalThis.rumormillGraph.placed;
      return [...units].map((unit, i) => [unit, coords[2 * i], coords[2 * i + 1]]);
    });
  locate = (peer) =>
    this.page.evaluate((of) => {
      const viewport = globalThis.rumormillGraph;
      const box = document.querySelector(".picture").getBoundingClientRect();
      const [x, y] = viewport.at(viewport.indexOf(of));
      return [x + box.left, y + box.top];
    }, peer);
  drawn = (key) => this.number("graph-canvas", key);
  /** Waits until this layout is active and has placed the given number of discs. */
  settled = (layout, units) =>
    holds(`the ${layout} layout places all units`, async () => {
      const is = await this.attribute("graph-canvas", "layout");
      return is === layout && (await this.coords()).length === units;
    });
}

const far = ([, x, y]) => Math.hypot(x, y);
const apart = ([, ax, ay], [, bx, by]) => Math.hypot(ax - bx, ay - by);
const mean = (list) => list.reduce((sum, n) => sum + n, 0) / list.length;

/** The ring layout puts the peers on a circle in numeric order, and draws the trace's links. */
async function ring(graph, run, events) {
  await graph.open(run);
  await graph.settled("ring", 40);
  const coords = await graph.coords();
  await holds("all peers are on one circle", async () =>
    coords.every((p) => Math.abs(far(p) - 1) < 1e-5),
  );
  await holds("peers are in numeric order, clockwise from the top", async () =>
    coords.every(([peer, x, y]) => {
      const turn = (Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1;
      return Math.abs(turn - (peer - 1) / 40) < 1e-5;
    }),
  );
  const expected = linksOf(events).size;
  await holds(`the ${expected} links of the trace are drawn`, async () => {
    return (
      (await graph.drawn("edges-drawn")) === expected &&
      (await graph.drawn("edges-known")) === expected
    );
  });
  await graph.picture("graph-ring");
}

/** The site layout clusters peers by region, at distances that reflect the latencies. */
async function siteLayout(graph, run) {
  await graph.open(run, "?layout=places");
  await graph.settled("places", 40);
  const at = await graph.coords();
  const region = (peer) => (peer - 1) % REGIONS.length;
  const middles = REGIONS.map((_, r) => {
    const own = at.filter(([peer]) => region(peer) === r);
    return [r, mean(own.map((p) => p[1])), mean(own.map((p) => p[2]))];
  });
  await holds("every peer is nearest to the center of its own region", async () =>
    at.every((p) => {
      const best = middles.reduce((a, b) => (apart(p, b) < apart(p, a) ? b : a));
      return best[0] === region(p[0]);
    }),
  );
  const plan = JSON.parse(await readFile(join(runs, run, "run.json"), "utf8")).plan;
  const { latency } = plan.network.latency.regions;
  await holds("distances follow the plan's latencies", async () => {
    const pairs = [];
    for (let a = 0; a < 5; a++)
      for (let b = a + 1; b < 5; b++)
        pairs.push([latency[a * 5 + b].nanos, apart(middles[a], middles[b])]);
    return correlation(pairs) > 0.9;
  });
  await graph.picture("graph-places");
  await graph.darkPicture("graph-places");
}

function correlation(pairs) {
  const [mx, my] = [mean(pairs.map((p) => p[0])), mean(pairs.map((p) => p[1]))];
  const sum = (of) => pairs.reduce((total, [x, y]) => total + of(x - mx, y - my), 0);
  return sum((x, y) => x * y) / Math.sqrt(sum((x) => x * x) * sum((_, y) => y * y));
}

/** Maps each peer to the [sender, seconds] of its first delivery in the trace. */
function firstDeliveries(events) {
  const first = new Map();
  const delivered = events.filter((e) => e.kind === "delivered").sort((a, b) => a.ns - b.ns);
  const root = delivered[0]?.other;
  for (const { peer, other, t } of delivered)
    if (peer !== root && peer !== other && !first.has(peer)) first.set(peer, [other, t]);
  return { first, root };
}

/** The tree layout places peers by hop count, and shows the path to the last peer reached. */
async function tree(graph, run, events) {
  await graph.open(run, "?layout=tree");
  await graph.settled("tree", 40);
  const { first, root } = firstDeliveries(events);
  const depth = (peer) => (peer === root ? 0 : 1 + depth(first.get(peer)[0]));
  const deepest = Math.max(...[...first.keys()].map(depth));
  await holds("each ring is one hop farther from the origin", async () =>
    (await graph.coords()).every(
      (p) => Math.abs(far(p) - depth(p[0]) / deepest) < (0.36 / deepest) * 2 + 1e-6,
    ),
  );
  const at = await graph.coords();
  await holds("the origin is at the center", async () => far(at.find(([p]) => p === root)) < 1e-6);
  const [last, [, when]] = [...first].reduce((a, b) => (b[1][1] > a[1][1] ? b : a));
  const path = [last];
  while (path[0] !== root) path.unshift(first.get(path[0])[0]);
  await holds(`the summary names peer ${last} as the last one reached, with its path`, async () => {
    const text = await graph.text("graph-tree");
    const time = when < 0.1 ? (when * 1000).toPrecision(3) : when.toPrecision(3);
    return (
      text.includes(`${first.size} peers reached; the last was peer ${last}`) &&
      text.includes(time) &&
      text.endsWith(path.join(" → "))
    );
  });
  await graph.picture("graph-tree");
}

/** The force layout places connected peers closer together than others. */
async function force(graph, run, events) {
  await graph.open(run, "?layout=force");
  await graph.settled("force", 40);
  const linked = linksOf(events);
  await holds("peers that exchange messages are closer than others", async () => {
    const at = await graph.coords();
    const [near, others] = [[], []];
    for (const a of at)
      for (const b of at)
        if (a[0] < b[0])
          (linked.has(`${a[0]}-${b[0]}`) || linked.has(`${b[0]}-${a[0]}`) ? near : others).push(
            apart(a, b),
          );
    return mean(near) < 0.9 * mean(others);
  });
  await graph.picture("graph-force");
}

/** Collapsing by region draws one node per region with aggregated links; a click expands it. */
async function groups(graph, run, events) {
  await graph.open(run, "?layout=places&collapse=place");
  await graph.settled("places", 5);
  const region = (peer) => (peer - 1) % 5;
  const between = new Set(
    [...linksOf(events)]
      .map((link) => link.split("-").map((p) => region(Number(p))))
      .filter(([a, b]) => a !== b)
      .map(String),
  );
  await holds(`${between.size} links are drawn between five regions`, async () => {
    return (await graph.drawn("edges-drawn")) === between.size;
  });
  await graph.picture("graph-groups");
  const [x, y] = await graph.page.evaluate(() => {
    const viewport = globalThis.rumormillGraph;
    const box = document.querySelector(".picture").getBoundingClientRect();
    const [px, py] = viewport.at(viewport.placed.units.indexOf(-1));
    return [px + box.left, py + box.top];
  });
  await graph.page.mouse.click(x, y);
  await holds("a click expands one group into its eight peers", async () => {
    const units = (await graph.coords()).map(([unit]) => unit);
    return units.filter((u) => u > 0).every((p) => region(p) === 0) && units.length === 12;
  });
  await graph.picture("graph-group-opened");
  await graph.fill("graph-find", "7");
  await graph.page.keyboard.press("Enter");
  await holds("finding a peer expands its group", async () => {
    const units = (await graph.coords()).map(([unit]) => unit);
    return units.includes(7) && units.includes(2) && !units.includes(3) && units.length === 19;
  });
}

async function selection(graph, run, events) {
  await graph.open(run);
  await graph.settled("ring", 40);
  await graph.fill("graph-find", "77");
  await graph.page.keyboard.press("Enter");
  await holds("searching for an unknown peer reports an error", () =>
    graph.is("graph-find-problem", /no peer 77/),
  );
  // Only a peer that is out of sight is centred.
  await graph.page.evaluate(() => globalThis.rumormillGraph.pan(innerWidth, 0));
  await graph.fill("graph-find", "17");
  await graph.page.keyboard.press("Enter");
  await holds("a peer is found and selected", () => graph.is("inspector-title", /^Peer 17$/));
  await holds("the found peer is centered", async () => {
    const box = await graph.page.locator(".picture").first().boundingBox();
    const [x, y] = await graph.locate(17);
    return Math.hypot(x - box.x - box.width / 2, y - box.y - box.height / 2) < 3;
  });
  await graph.picture("graph-found");
  await path(graph, events);
  await lasso(graph);
}

/** Returns the length of the shortest path over the links that carried a message in the trace. */
function hops(events, from, to) {
  const next = new Map();
  for (const { kind, peer, other } of events)
    if (kind === "sent") next.set(peer, (next.get(peer) ?? new Set()).add(other));
  const lost = new Map();
  for (const e of events)
    if (e.kind === "dropped")
      lost.set(`${e.other}-${e.peer}`, (lost.get(`${e.other}-${e.peer}`) ?? 0) + 1);
  const far = new Map([[from, 0]]);
  const open = [from];
  for (let at = open.shift(); at !== undefined; at = open.shift())
    for (const peer of next.get(at) ?? [])
      if (!far.has(peer)) {
        far.set(peer, far.get(at) + 1);
        open.push(peer);
      }
  return far.get(to);
}

async function path(graph, events) {
  await graph.page.keyboard.press("Escape");
  await graph.page.keyboard.press("f");
  await flush(graph.page, 300);
  await graph.page.mouse.click(...(await graph.locate(1)));
  await holds("a click selects a peer", () => graph.is("inspector-title", /^Peer 1$/));
  await graph.page.keyboard.down("Control");
  await graph.page.mouse.click(...(await graph.locate(15)));
  await graph.page.keyboard.up("Control");
  await holds("Ctrl-click shows the shortest path", async () => {
    const peers = (await graph.attribute("graph-canvas", "path")).split("-").map(Number);
    const links = linksOf(events);
    const real = peers.slice(1).every((peer, i) => links.has(`${peers[i]}-${peer}`));
    return peers[0] === 1 && peers.at(-1) === 15 && real && peers.length - 1 >= hops(events, 1, 15);
  });
  await holds("the path is also described in text", () =>
    graph.is("graph-path", /^1 → .*15: \d+ hops?$/),
  );
  await graph.picture("graph-path");
}

async function lasso(graph) {
  await graph.page.keyboard.press("Escape");
  const wanted = [1, 2, 3, 4];
  const spots = await Promise.all(wanted.map((peer) => graph.locate(peer)));
  const [left, right] = [
    Math.min(...spots.map((s) => s[0])) - 9,
    Math.max(...spots.map((s) => s[0])) + 9,
  ];
  const [top, bottom] = [
    Math.min(...spots.map((s) => s[1])) - 9,
    Math.max(...spots.map((s) => s[1])) + 9,
  ];
  const inside = await graph.page.evaluate(
    (box) => {
      const viewport = globalThis.rumormillGraph;
      const host = document.querySelector(".picture").getBoundingClientRect();
      return [...viewport.placed.units].filter((_, i) => {
        const [x, y] = viewport.at(i);
        const [px, py] = [x + host.left, y + host.top];
        return px > box[0] && px < box[1] && py > box[2] && py < box[3];
      });
    },
    [left, right, top, bottom],
  );
  await graph.page.keyboard.down("Shift");
  await graph.page.mouse.move(left, top);
  await graph.page.mouse.down();
  for (const [x, y] of [
    [right, top],
    [right, bottom],
    [left, bottom],
    [left, top + 5],
  ])
    await graph.page.mouse.move(x, y, { steps: 6 });
  await graph.picture("graph-lasso");
  await graph.page.mouse.up();
  await graph.page.keyboard.up("Shift");
  await holds(`a lasso selects the ${inside.length} peers inside`, () =>
    graph.is("inspector-title", new RegExp(`\\b${inside.length} peers`)),
  );
}

async function link(graph) {
  const run = make("flood", "--peers", "3");
  await graph.open(run);
  await graph.settled("ring", 3);
  const [a, b] = [await graph.locate(1), await graph.locate(2)];
  const at = (t) => {
    const m = [(a[0] + b[0]) / 2 - (b[1] - a[1]) * 0.09, (a[1] + b[1]) / 2 + (b[0] - a[0]) * 0.09];
    const u = 1 - t;
    return [0, 1].map((i) => u * u * a[i] + 2 * u * t * m[i] + t * t * b[i]);
  };
  const sent = eventsOf(run).filter((e) => e.kind === "sent" && e.peer === 1 && e.other === 2);
  await holds(`a link's tooltip shows its ${sent.length} messages`, async () => {
    await graph.page.mouse.move(...at(0.39));
    await graph.page.mouse.move(...at(0.4));
    await flush(graph.page, 200);
    const tip = new RegExp(`Peer 1 → Peer 2: ${sent.length} message`);
    return (await graph.seen("graph-tip")) && graph.is("graph-tip", tip);
  });
  await graph.page.mouse.click(...at(0.4));
  await holds("a click selects the link", async () => /link=1-2/.test(graph.page.url()));
  await graph.picture("graph-link");
}

async function sides(graph, run, events) {
  await graph.open(run);
  await holds("the partition's sides are shown at the end", async () => {
    return (await graph.attribute("graph-canvas", "sides")) === "20-20";
  });
  await graph.open(run, "?t=0.03");
  await graph.settled("ring", 40);
  await holds("no sides are shown before the partition", async () => {
    const t = await graph.attribute("cursor", "t");
    const n = await graph.number("cursor", "n");
    const drawn = (await graph.drawn("edges-drawn")) > 0;
    return (
      drawn && n > 0 && Number(t) <= 0.03 && (await graph.attribute("graph-canvas", "sides")) === ""
    );
  });
  const soFar = linksOf(events.filter((event) => event.t <= 0.03)).size;
  await holds(`only the ${soFar} links used up to the cursor are drawn`, async () => {
    return (await graph.drawn("edges-drawn")) === soFar;
  });
  const before = await graph.coords();
  await graph.page.keyboard.press("End");
  await holds("the sides appear after a seek to the end", async () => {
    return (await graph.attribute("graph-canvas", "sides")) === "20-20";
  });
  const after = await graph.coords();
  await holds("the seek does not move any peer", async () => String(before) === String(after));
}

/** A very large run is drawn as cells of peers, with exact counts. */
async function cells(graph) {
  const run = make("flood", "--peers", "30000", "--messages", "1 if peerid == 1 else 0");
  const expected = JSON.parse(await readFile(join(runs, run, "run.json"), "utf8"));
  const sent = expected.messages.sent.toLocaleString("en-US");
  await graph.open(run, "?layout=grid");
  await graph.settled("grid", 1000);
  await holds("the counts of peers, done peers and messages are exact", async () => {
    const text = await graph.text("graph-counts");
    return (
      text.includes("30,000 peers in 1,000 groups of 30") &&
      text.includes("30,000 done") &&
      text.includes(`${sent} messages`)
    );
  });
  await graph.picture("graph-cells");
  const box = await graph.page.locator(".picture").first().boundingBox();
  await graph.page.mouse.move(box.x + box.width / 2, box.y + box.height / 2);
  for (let i = 0; i < 14; i++) await graph.page.mouse.wheel(0, -100);
  await holds("zooming in expands cells into their peers", async () => {
    const units = (await graph.coords()).map(([unit]) => unit).filter((unit) => unit > 0);
    return units.length >= 30;
  });
  await holds("the camera stays zoomed in", async () => {
    return (await graph.page.evaluate(() => globalThis.rumormillGraph.cell)) > 100;
  });
  await graph.picture("graph-cells-dissolved");
  await graph.click("view-targets");
  await holds("the list of targets renders only the visible rows", async () => {
    const rows = await graph.page.locator(`${id("group-rows")} li`).count();
    return rows > 5 && rows < 100;
  });
}

async function tests({ page, url }) {
  const { id: world, trace } = record(WORLD, 1);
  const graph = new Graph(page, url);
  for (const part of [ring, siteLayout, tree, force, groups, selection, link, sides, cells])
    await part(graph, world, trace);
  if (full) await large(graph);
  else skip("very large graphs", "only cargo xtask test --full runs them");
}

await finish(() => visit(tests));

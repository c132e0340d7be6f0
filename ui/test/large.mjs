// Checks that input still works with 10,000 peers and 100,000 links. Runs only with `RUMORMILL_FULL=1`. Latencies are
// printed, not asserted. The links come from a real run and are replayed in the lab's frame format.

import { eventsOf, make } from "./oracle.mjs";
import { flush, holds } from "./steps.mjs";

const PEERS = 10_000;
/** The lab's limit on links per frame. */
const ROWS_MAX = 2000;

/** Builds the lab's WebSocket messages for a run, including all of its links. */
function messagesOf(events, run) {
  const links = new Map();
  for (const { kind, peer, other, bytes } of events) {
    if (kind !== "sent" || other === null || peer === other) continue;
    const key = peer * 1e6 + other;
    const row = links.get(key) ?? [peer, other, 0, 0, 0, 0, 0];
    row[4] += 1;
    row[5] += bytes;
    links.set(key, row);
  }
  const names = { communities: ["flood"], kinds: ["push"], targets: ["messages"] };
  const hello = { type: "hello", run, peers: PEERS, aggregated: false, ...names };
  const peers = Array.from({ length: PEERS }, (_, i) => [i + 1, 1, 1, [[0, 2, 2]], [0], 0]);
  const rows = [...links.values()];
  const frames = [];
  for (let at = 0; at < Math.max(rows.length, peers.length); at += ROWS_MAX)
    frames.push({
      ...{ type: "frame", t: run.virtual_seconds, run: {} },
      ...{ peers: peers.slice(at, at + ROWS_MAX), edges: rows.slice(at, at + ROWS_MAX) },
    });
  return { hello, frames, links: rows.length };
}

/** Measures the time from each input event to the first animation frame after its handlers. */
const WATCH = () => {
  globalThis.answers = [];
  globalThis.tasks = [];
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) globalThis.tasks.push(entry.duration);
  }).observe({ type: "longtask", buffered: false });
  for (const type of ["pointermove", "pointerdown", "pointerup", "wheel", "keydown"])
    addEventListener(
      type,
      (event) => {
        const channel = new MessageChannel();
        // A posted message is handled after all event listeners have run and requested redraws.
        channel.port1.onmessage = () =>
          requestAnimationFrame(() => {
            globalThis.answers.push([type, performance.now() - event.timeStamp]);
          });
        channel.port2.postMessage(0);
      },
      { capture: true, passive: true },
    );
};

/** Performs some input, checks that the page drew a frame in response, and prints the latencies. */
async function measured({ page }, what, act) {
  await page.evaluate(() => {
    globalThis.answers = [];
    globalThis.tasks = [];
  });
  await act();
  await holds(`the page responds to ${what}`, () =>
    page.evaluate(() => globalThis.answers.length > 0),
  );
  await flush(page, 300);
  const { answers, tasks } = await page.evaluate(() => ({
    answers: globalThis.answers,
    tasks: globalThis.tasks,
  }));
  const sorted = answers.map(([, ms]) => ms).sort((a, b) => a - b);
  const at = (share) => sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))];
  const [half, most, all] = [at(0.5), at(0.95), sorted.at(-1)].map((ms) => ms ?? Infinity);
  const long = Math.max(0, ...tasks);
  console.log(
    `        ${what}: ${sorted.length} inputs, median ${half.toFixed(0)} ms, 95 % within ${most.toFixed(0)} ms, all within ${all.toFixed(0)} ms, longest task ${long.toFixed(0)} ms`,
  );
}

/** A graph of 1,000 peers draws each peer individually and can be panned. */
async function thousand(graph) {
  const run = make("flood", "--peers", "1000", "--messages", "1 if peerid <= 20 else 0");
  await graph.open(run);
  await holds("a thousand peers are drawn", async () => (await graph.drawn("peers")) === 1000);
  const painted = () => graph.page.evaluate(() => globalThis.rumormillGraph.painted_count);
  const before = await painted();
  await graph.page.evaluate(() => globalThis.rumormillGraph.pan(40, 40));
  await holds("panning repaints the graph", async () => (await painted()) > before);
  await graph.picture("graph-thousand");
}

/** Hovers, pans, zooms, clicks and switches views while ten thousand peers are being laid out. */
export async function large(graph) {
  await thousand(graph);
  const name = make(
    "flood",
    "--peers",
    String(PEERS),
    "--messages",
    "1 if peerid <= 2 else 0",
    "--set",
    "degree=10",
  );
  const answer = await graph.page.request.get(`${graph.origin}/api/runs/${name}`);
  const { hello, frames, links } = messagesOf(eventsOf(name), await answer.json());
  await graph.page.routeWebSocket(/\/live$/, async (socket) => {
    socket.send(JSON.stringify(hello));
    for (const frame of frames) {
      await new Promise((done) => setTimeout(done, 50));
      socket.send(JSON.stringify(frame));
    }
  });
  const open = async () => {
    await graph.open(name, "?layout=force");
    await graph.page.evaluate(WATCH);
  };
  await open();
  const box = await graph.page.locator(".picture").first().boundingBox();
  const [cx, cy] = [box.x + box.width / 2, box.y + box.height / 2];
  const sweep = async (down) => {
    await graph.page.mouse.move(cx - 200, cy - 100);
    if (down) {
      await graph.page.keyboard.down("Alt");
      await graph.page.mouse.down();
    }
    for (let i = 0; i < 40; i++)
      await graph.page.mouse.move(cx - 200 + 10 * i, cy - 100 + 60 * Math.sin(i / 6));
    if (down) {
      await graph.page.mouse.up();
      await graph.page.keyboard.up("Alt");
    }
  };
  await measured(graph, "hovering while links load and the force layout runs", async () => {
    await open();
    await graph.page.waitForFunction(() => globalThis.rumormillGraph?.painted_count > 0);
    await sweep(false);
  });
  await holds(`all ${links.toLocaleString("en-US")} links are known`, async () => {
    return (await graph.drawn("edges-known")) === links;
  });
  await measured(graph, "hovering over a hundred thousand links", () => sweep(false));
  await measured(graph, "dragging", () => sweep(true));
  await measured(graph, "zooming", async () => {
    for (let i = 0; i < 12; i++) {
      await graph.page.mouse.wheel(0, i < 6 ? -100 : 100);
      await flush(graph.page, 60);
    }
  });
  await measured(graph, "clicking", async () => {
    for (let i = 0; i < 5; i++) await graph.page.mouse.click(cx - 60 + 30 * i, cy + 10 * i);
  });
  await measured(graph, "changing views", async () => {
    for (const key of ["5", "1", "5", "1"]) {
      await graph.page.keyboard.press(key);
      await flush(graph.page, 250);
    }
  });
  await graph.click("layout-ring");
  await graph.page.keyboard.press("f");
  await holds("every link is drawn once the view is idle", async () => {
    return (await graph.drawn("edges-drawn")) === links;
  });
  await graph.picture("graph-ten-thousand");
  await graph.page.unrouteAll();
}

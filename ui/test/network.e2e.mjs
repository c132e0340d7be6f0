// Checks link fading, partition sides, cut and degraded links, and message latencies against the trace.

import { messages, record } from "./oracle.mjs";
import { cursorOf, cursorWhen } from "./runs.mjs";
import { finish, holds, id } from "./steps.mjs";
import { visit } from "./visit.mjs";

/** A partition from 1 s to 3 s, then cut and degraded links until 5 s, with constant anti-entropy traffic. */
const NETWORK_FAULTS = `experiment(
    title = "NetworkState",
    about = "Drawn sides, then a cut and links that lose and delay.",
    protocol = "flood",
    parameters = [
        count("peers", 12, min = 12, help = "Number of peers"),
        expression("messages", "3", variables = ["peerid"], help = "Messages"),
        span("sync_every", "60ms", help = "How often peers compare"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    faults = [
        at("1s", partition(random_peers(4, draw = 3), random_peers(3, draw = 1))),
        at("3s", heal()),
        at("3s", cut(peers(1, 9), peers(4), both = True)),
        at("3s", link(peers(3), all_peers(), loss(0.3) + delay("40ms"))),
        at("5s", heal()),
        at("5s", conditions(loss(0.2))),
    ],
    stop = time_limit("6s"),
)
`;

/** Four peers that rarely communicate, so that their links age. */
const QUIET = `experiment(
    title = "Quiet",
    about = "Four peers that compare now and then.",
    protocol = "flood",
    parameters = [
        count("peers", 4, min = 4, help = "Number of peers"),
        expression("messages", "2", variables = ["peerid"], help = "Messages"),
        span("sync_every", "2s", help = "How often peers compare"),
    ],
    network = latency(constant = "20ms"),
    stop = time_limit("12s"),
)
`;

const CUT = "partitioned";

/** Loads a view of a run and waits for the cursor to reach the query's `t`, if any. */
async function open(lab, run, view, query) {
  await lab.load(`#/run/${run.id}/${view}?${query}`);
  const wanted = new URLSearchParams(query).get("t");
  await cursorWhen(lab.page, ({ t }) => wanted === null || Math.abs(t - Number(wanted)) < 1e-6);
}

/** Returns the [red, green, blue] of the pixels at these positions. */
async function colorsAt(page, positions) {
  const png = (await page.screenshot({ scale: "css" })).toString("base64");
  return page.evaluate(
    async ([png, positions]) => {
      const bytes = Uint8Array.from(atob(png), (letter) => letter.charCodeAt(0));
      const seen = await createImageBitmap(new Blob([bytes], { type: "image/png" }));
      const copy = new OffscreenCanvas(seen.width, seen.height).getContext("2d");
      copy.drawImage(seen, 0, 0);
      return positions.map(([x, y]) => [
        ...copy.getImageData(Math.round(x), Math.round(y), 1, 1).data.slice(0, 3),
      ]);
    },
    [png, positions],
  );
}

/** Returns a peer's screen position and radius. */
const locate = (page, peer) =>
  page.evaluate((of) => {
    const viewport = globalThis.rumormillGraph;
    const box = document.querySelector(".picture").getBoundingClientRect();
    const index = viewport.indexOf(of);
    const [x, y] = viewport.at(index);
    return [x + box.left, y + box.top, viewport.radius(index)];
  }, peer);

const distance = (a, b) => Math.hypot(...a.map((channel, i) => channel - b[i]));

/** Maps each link ("from-to") to the time of its last message up to `t`. */
function lastOf(trace, t) {
  const last = new Map();
  for (const event of trace)
    if (event.kind === "sent" && event.other !== event.peer && event.t <= t)
      last.set(`${event.peer}-${event.other}`, event.t);
  return last;
}

/** Returns a link's peak contrast with the background, sampled near its sender. */
async function strength(page, from, to) {
  const [a, b] = [await locate(page, from), await locate(page, to)];
  const paper = await page.evaluate(() => {
    const hex = getComputedStyle(document.documentElement).getPropertyValue("--paper").trim();
    return [1, 3, 5].map((at) => Number.parseInt(hex.slice(at, at + 2), 16));
  });
  const along = (share) => [a[0] + (b[0] - a[0]) * share, a[1] + (b[1] - a[1]) * share];
  const [x, y] = along(0.3);
  // Sample only to the right of the line, because the reverse link curves to the left.
  const reach = Math.hypot(b[0] - a[0], b[1] - a[1]);
  const right = [-(b[1] - a[1]) / reach, (b[0] - a[0]) / reach];
  const aside = Array.from({ length: 40 }, (_, i) => (i / 40) * 0.09 * reach);
  const colors = await colorsAt(
    page,
    aside.map((d) => [x + right[0] * d, y + right[1] * d]),
  );
  return Math.max(...colors.map((color) => distance(color, paper)));
}

/** After a seek, a link is faded according to the age of its last message. */
async function fades(lab, run) {
  const { trace } = run;
  // Find a time at which one link between ring neighbors is fresh and another has long been idle.
  const rim = ["1-2", "2-3", "3-4", "4-1"];
  const moments = trace.filter((e) => e.kind === "sent" && e.t > 3).map((e) => e.t + 0.05);
  const found = moments
    .map((t) => {
      const ages = rim.map((link) => [link, t - (lastOf(trace, t).get(link) ?? t)]);
      ages.sort((x, y) => x[1] - y[1]);
      return { t, fresh: ages[0], old: ages.at(-1) };
    })
    .find(({ fresh, old }) => fresh[1] > 0 && fresh[1] < 0.3 && old[1] > 2.5);
  await open(lab, run, "graph", `t=${found.t}`);
  const now = (await cursorOf(lab.page)).t;
  await holds(`recent link ${found.fresh[0]} is bolder than ${found.old[0]}`, async () => {
    const strong = await strength(lab.page, ...found.fresh[0].split("-").map(Number));
    const weak = await strength(lab.page, ...found.old[0].split("-").map(Number));
    return strong > 1.8 * weak && weak > 3;
  });
  await lab.picture("network-fades");
  for (const link of [found.fresh[0], found.old[0]]) {
    await open(lab, run, "graph", `t=${found.t}&link=${link}`);
    const expected = lastOf(trace, now).get(link);
    await holds(`the link ${link} had its last message at ${expected} s`, async () => {
      const last = await lab.number("direction", "last");
      return Math.abs(last - expected) < 2e-6;
    });
  }
}

/** Each peer's background is tinted by partition side, and no delivered message crosses sides. */
async function tints(lab, run) {
  const { page } = lab;
  await open(lab, run, "graph", "t=2.9");
  await holds("the summary lists the randomly drawn sides", async () => {
    const sides = (await lab.text("graph-sides")) ?? "";
    const counts = [...sides.matchAll(/(\d+) peers?/g)].map((match) => Number(match[1]));
    return counts.length === 3 && counts[0] === 4 && counts.reduce((a, b) => a + b) === 12;
  });
  const tints = new Map();
  const sample = async () => {
    const SAMPLES = 48;
    const rings = [];
    for (let peer = 1; peer <= 12; peer++) {
      const [x, y, radius] = await locate(page, peer);
      for (let i = 0; i < SAMPLES; i++) {
        const turn = (i / SAMPLES) * 2 * Math.PI;
        rings.push([x + 1.7 * radius * Math.cos(turn), y + 1.7 * radius * Math.sin(turn)]);
      }
    }
    const colors = (await colorsAt(page, rings)).map(String);
    for (let peer = 1; peer <= 12; peer++) {
      // Links cross some of the sampled pixels, so take the most frequent colour.
      const ring = colors.splice(0, SAMPLES);
      const count = (color) => ring.filter((other) => other === color).length;
      tints.set(peer, ring.toSorted((a, b) => count(b) - count(a))[0]);
    }
    return new Set(tints.values()).size;
  };
  const within = messages(run.trace).filter(([sent]) => sent.t > 1 && sent.t < 3);
  const [passed, lost] = [
    within.filter(([, end]) => end?.kind === "delivered"),
    within.filter(([, end]) => end?.text === CUT),
  ];
  await holds(
    "the partition's three sides have distinct tints",
    async () => (await sample()) === 3,
  );
  await holds(`the ${passed.length} delivered messages stayed within one side`, async () => {
    const stays = ([sent]) => tints.get(sent.peer) === tints.get(sent.other);
    return passed.length > 50 && passed.every(stays);
  });
  await holds(`all ${lost.length} partition drops were between different sides`, async () => {
    const crosses = ([sent]) => tints.get(sent.peer) !== tints.get(sent.other);
    return lost.length > 50 && lost.every(crosses);
  });
  await lab.picture("network-sides");
}

async function faultSummary(lab, run) {
  const t = 4.9;
  await open(lab, run, "graph", `t=${t}`);
  const seen = [...lastOf(run.trace, t).keys()].map((link) => link.split("-").map(Number));
  const isCut = ([from, to]) =>
    ([1, 9].includes(from) && to === 4) || (from === 4 && [1, 9].includes(to));
  const cut = seen.filter(isCut).length;
  const degraded = seen.filter((link) => link[0] === 3 && !isCut(link)).length;
  await holds(`${cut} links are cut and ${degraded} degraded`, async () => {
    const actual = [
      await lab.number("graph-network", "cut"),
      await lab.number("graph-network", "worse"),
    ];
    return cut > 0 && degraded > 0 && actual[0] === cut && actual[1] === degraded;
  });
  await holds("the summary describes the degradation", () =>
    lab.is("graph-network", /30 % loss, 40 ms slower/),
  );
  await lab.picture("network-signs");
  await open(lab, run, "graph", "t=5.5");
  await holds("after healing, only the global conditions are shown", async () => {
    const text = (await lab.text("graph-network")) ?? "";
    return /All links: 20 % loss/.test(text) && (await lab.number("graph-network", "cut")) === 0;
  });
}

async function panel(lab, run) {
  const { page } = lab;
  const direction = (name, from, to) =>
    page.locator(`${id(name)}[data-from="${from}"][data-to="${to}"]`);
  const now = async (from, to) => {
    const of = direction("link-now", from, to);
    const text = await of.textContent({ timeout: 2000 });
    return { ...(await of.evaluate((at) => ({ ...at.dataset }))), text };
  };
  const [apartFrom, apartTo] = messages(run.trace)
    .filter(([sent, end]) => end?.text === CUT && sent.t < 3)
    .map(([sent]) => [sent.peer, sent.other])[0];
  await open(lab, run, "graph", `t=2.9&link=${apartFrom}-${apartTo}`);
  await holds(`peers ${apartFrom} and ${apartTo} are shown as partitioned`, async () => {
    const actual = await now(apartFrom, apartTo);
    return actual.apart === "true" && actual.cut === "false" && /partitioned/.test(actual.text);
  });
  await open(lab, run, "graph", "t=4.9&link=1-4");
  await holds("a cut link is shown as cut in both directions", async () => {
    return (await now(1, 4)).cut === "true" && (await now(4, 1)).cut === "true";
  });
  const lastSeen = lastOf(run.trace, 4.9);
  const [, other] = [...lastSeen.keys()].find((link) => link.startsWith("3-")).split("-");
  await open(lab, run, "graph", `t=4.9&link=3-${other}`);
  await holds("a degraded link shows its conditions in one direction only", async () => {
    const [forward, back] = [await now(3, other), await now(other, 3)];
    return (
      forward.own === "true" && /30 % loss, 40 ms slower/.test(forward.text) && back.own === "false"
    );
  });
  const { t } = await cursorOf(page);
  const took = (from, to) =>
    messages(run.trace)
      .filter(([sent, end]) => sent.peer === from && sent.other === to && end)
      .filter(([, end]) => end.kind === "delivered" && end.ns <= Math.round(t * 1e9))
      .map(([sent, end]) => (end.ns - sent.ns) / 1e9)
      .sort((a, b) => a - b);
  for (const [from, to] of [
    [3, Number(other)],
    [Number(other), 3],
  ]) {
    const expected = took(from, to);
    const middle = expected[Math.floor((expected.length - 1) / 2)];
    await holds(
      `latency of ${expected.length} messages is ${expected[0]} to ${expected.at(-1)} s`,
      async () => {
        const actual = await direction("link-took", from, to).evaluate((at) => ({ ...at.dataset }));
        const near = (a, b) => Math.abs(Number(a) - b) < 1e-9;
        return (
          expected.length > 3 &&
          Number(actual.measured) === expected.length &&
          near(actual.least, expected[0]) &&
          near(actual.median, middle) &&
          near(actual.most, expected.at(-1))
        );
      },
    );
  }
  await lab.picture("network-link");
}

/** Checks that the inspector lists all direct effects of an event, however late they occur. */
async function effects(lab, run) {
  const { trace } = run;
  const effectsOf = new Map();
  for (const [index, event] of trace.entries())
    if (event.cause) effectsOf.set(event.cause, [...(effectsOf.get(event.cause) ?? []), index]);
  const positions = new Map(trace.map((event, index) => [event.id, index]));
  const far = ([cause, effects]) => effects.at(-1) - (positions.get(cause) ?? 0);
  const [cause, ends] = [...effectsOf].sort((a, b) => far(b) - far(a))[0];
  await open(lab, run, "graph", `event=${cause}`);
  await holds(
    `${ends.length} effects are listed, the last ${far([cause, ends])} events later`,
    async () => {
      const shown = await lab.page
        .locator(`${id("effects")} [data-event]`)
        .evaluateAll((all) => all.map((at) => at.dataset.event));
      const expected = ends.map((index) => trace[index].id).slice(0, shown.length);
      return (
        (await lab.number("effects", "count")) === ends.length &&
        shown.length > 0 &&
        shown.every((of) => expected.includes(of))
      );
    },
  );
  await lab.picture("network-effects");
}

async function main() {
  const networkState = record(NETWORK_FAULTS, 3);
  const quiet = record(QUIET, 5);
  await visit(async (lab) => {
    await fades(lab, quiet);
    for (const part of [tints, faultSummary, panel, effects]) await part(lab, networkState);
  });
}

await finish(main);

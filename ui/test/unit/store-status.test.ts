// Tests of deriving a running store's progress and rates from successive status polls.

import { describe, expect, it } from "vitest";
import { lagOf } from "../../src/systems/replicas/model";
import type { ServiceInfo } from "../../src/systems/services/api";
import { ago } from "../../src/systems/services/text";
import type { ReplicaStatus, StreamStatus } from "../../src/systems/store/api";
import { StoreHistory, type StoreState, spanOf, WINDOW_MS } from "../../src/systems/store/model";
import { pathsOf } from "../../src/systems/store/sparkline";
import {
  addCommand,
  describeChanges,
  detailText,
  formatRate,
  spareText,
  statusText,
  unknownSentence,
} from "../../src/systems/store/text";

const line = (
  replica: number | null,
  held: number,
  executed = held,
  incarnation = 0,
): StreamStatus => ({
  ...{ replica, forced: replica === null && incarnation === 0, incarnation, held, executed },
});

function replica(number: number, more: Partial<ReplicaStatus> = {}): ReplicaStatus {
  return {
    ...{ replica: number, reached: true, after_ms: 0, service: "online", lines: [line(1, 10)] },
    ...{ log: 0, sessions: 0, waiting: 0, gossip_sent: 0, gossip_received: 0 },
    ...{ executed: 10, queries: 0, primary: null },
    ...{ member: true, fenced: false, out_of_touch: false, stopped: false },
    ...more,
  };
}

const spare = (number: number, more: Partial<ReplicaStatus> = {}) =>
  replica(number, { member: false, fenced: true, lines: [], executed: 0, ...more });

const lost = (number: number) => replica(number, { reached: false, service: null, lines: [] });

function now(history: StoreHistory): StoreState {
  const state = history.now();
  if (!state) throw new Error("no status was recorded");
  return state;
}

const row = (history: StoreHistory, number: number) => {
  const found = now(history).rows.find(({ peer }) => peer === number);
  if (!found) throw new Error(`no replica ${number}`);
  return found;
};

describe("a store's status", () => {
  it("has a stream per replica incarnation and one for forced updates", () => {
    const history = new StoreHistory();
    expect(history.now()).toBeNull();
    history.record(0, [
      replica(1, { lines: [line(null, 4), line(2, 3, 2), line(1, 1), line(1, 5, 5, 0x3fa)] }),
      // These entries include a removed replica's stream and the counter of retired streams.
      replica(2, { lines: [line(2, 7), line(null, 9, 8, 0xb), line(3, 0), line(null, 2, 2, 1)] }),
    ]);
    expect(now(history).streams.map(({ slot, most }) => [slot, most])).toEqual([
      ["1", 1],
      ["1.3fa", 5],
      ["2", 7],
      ["gone.b", 9],
      ["F", 4],
    ]);
    expect(row(history, 1).cells).toEqual([
      { held: 1, executed: 1 },
      { held: 5, executed: 5 },
      { held: 3, executed: 2 },
      { held: 0, executed: 0 },
      { held: 4, executed: 4 },
    ]);
    expect(lagOf(now(history)).missing).toEqual([
      [1, 13],
      [2, 10],
    ]);
  });

  it("computes rates from per-replica response times", () => {
    const history = new StoreHistory();
    history.record(1000, [replica(1, { gossip_sent: 100, queries: 5 }), replica(2)]);
    expect(row(history, 1).now?.gossip_sent).toBeNull();
    // An unreachable replica delays the poll, which must not distort the other replicas' rates.
    history.record(2000, [replica(1, { gossip_sent: 140, queries: 5, after_ms: 1000 }), lost(2)]);
    expect(row(history, 1).now).toEqual({
      ...{ gossip_sent: 20, gossip_received: 0, executed: 0, queries: 0 },
    });
    expect(row(history, 2).now).toBeNull();
  });

  it("keeps the last values of an unreachable replica", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), replica(2, { lines: [line(1, 6, 5)], log: 3 })]);
    history.record(1000, [replica(1), lost(2)]);
    const { state, cells, log, seen, silent } = row(history, 2);
    expect([state, cells, log, seen, silent]).toEqual([
      ...["not reached", [{ held: 6, executed: 5 }], 3, 0, false],
    ]);
    expect(detailText(row(history, 2), 13_000, null)).toBe("last seen 13 s ago");
  });

  it("labels a replica 'no answer' before its first response", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), lost(2)]);
    expect(row(history, 2).silent).toBe(true);
    expect(unknownSentence(now(history).rows)).toBe("No status from replica 2.");
    expect(detailText(row(history, 2), 1000, null)).toBe("no answer");
  });

  it("shows a returning replica's catch-up progress", () => {
    const history = new StoreHistory();
    const at = (executed: number) => replica(2, { lines: [line(1, executed)] });
    history.record(0, [replica(1), at(10)]);
    history.record(1000, [replica(1, { lines: [line(1, 50)] }), lost(2)]);
    history.record(2000, [replica(1, { lines: [line(1, 60)] }), at(10)]);
    expect(statusText(row(history, 2))).toBe("catching up");
    expect(detailText(row(history, 2), 2000, null)).toBe("50 updates behind");
    history.record(3000, [replica(1, { lines: [line(1, 90)] }), at(59)]);
    expect(detailText(row(history, 2), 3000, null)).toBe("1 update behind");
    history.record(4000, [replica(1, { lines: [line(1, 99)] }), at(60)]);
    expect(statusText(row(history, 2))).toBe("up");
  });

  it("detects a restart from decreasing counters", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1, { gossip_sent: 500 })]);
    history.record(1000, [replica(1, { gossip_sent: 3 })]);
    expect(row(history, 1).now?.gossip_sent).toBeNull();
    expect(detailText(row(history, 1), 6000, null)).toBe("restarted 5 s ago");
    history.record(2000, [replica(1, { gossip_sent: 23 })]);
    expect(row(history, 1).now?.gossip_sent).toBe(20);
    history.record(70_000, [replica(1, { gossip_sent: 24 })]);
    expect(detailText(row(history, 1), 70_000, 1)).toBe("primary");
  });

  it("keeps the previous rate after a short poll interval", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1, { queries: 0 })]);
    history.record(1000, [replica(1, { queries: 10 })]);
    history.record(1050, [replica(1, { queries: 12, service: "offline" })]);
    expect([row(history, 1).now?.queries, row(history, 1).state]).toEqual([10, "offline"]);
    history.record(2000, [replica(1, { queries: 30 })]);
    expect(row(history, 1).now?.queries).toBe(20);
  });

  it("computes no rate across an outage", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1, { queries: 1 })]);
    history.pause();
    history.record(60_000, [replica(1, { queries: 1000 })]);
    expect(row(history, 1).now?.queries).toBeNull();
  });

  it("tracks the replicas listed in the latest poll", () => {
    const history = new StoreHistory();
    history.record(0, [replica(3), replica(1)]);
    expect(now(history).rows.map(({ peer }) => peer)).toEqual([1, 3]);
    history.record(1000, [replica(1), replica(4)]);
    expect(now(history).rows.map(({ peer }) => peer)).toEqual([1, 4]);
  });

  it("excludes spares from the lag", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), spare(2), spare(3, { reached: false, fenced: false })]);
    expect(row(history, 2)).toMatchObject({ member: false, state: "spare", reached: true });
    expect(lagOf(now(history)).missing).toEqual([]);
    expect(spareText(row(history, 2))).toBe("has no data until it is added");
    expect(spareText(row(history, 3))).toBe("not responding");
  });

  it("tracks a replica through addition, removal and re-addition", () => {
    const history = new StoreHistory();
    const has = (executed: number, more = {}) =>
      replica(2, { lines: [line(1, executed)], ...more });
    history.record(0, [replica(1), spare(2)]);
    history.record(1000, [replica(1), has(4, { fenced: true })]);
    expect(row(history, 2).state).toBe("catching up");
    expect(detailText(row(history, 2), 1000, null)).toBe("6 updates behind");
    history.record(2000, [replica(1), has(10)]);
    expect(row(history, 2).state).toBe("online");
    // Removal discards the replica's counters, so the lower values are not mistaken for a restart.
    history.record(3000, [replica(1, { lines: [line(1, 20)] }), spare(2)]);
    history.record(4000, [replica(1, { lines: [line(1, 20)] }), has(20, { executed: 1 })]);
    expect([row(history, 2).state, row(history, 2).restartedAt]).toEqual(["online", null]);
  });

  it("ignores streams reported by a removed replica", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), spare(2, { fenced: false, lines: [line(2, 99)] })]);
    expect(now(history).streams.map(({ slot }) => slot)).toEqual(["1"]);
    expect(spareText(row(history, 2))).toBe("removed, but not yet aware of it");
  });

  it("remembers spares while no replica is reachable", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), spare(2)]);
    history.record(1000, [lost(1), { ...lost(2), member: null }]);
    expect(row(history, 2).state).toBe("spare");
  });

  it("labels fenced, unleased and blocked replicas", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), replica(2)]);
    history.record(1000, [replica(1, { fenced: true }), replica(2, { stopped: true })]);
    expect(statusText(row(history, 1))).toBe("catching up");
    expect(detailText(row(history, 1), 1000, null)).toBe("rejects calls");
    // Brief barriers are normal, so a replica counts as blocked only from the second poll on.
    expect(statusText(row(history, 2))).toBe("up");
    history.record(2000, [replica(1, { out_of_touch: true }), replica(2, { stopped: true })]);
    expect(statusText(row(history, 1))).toBe("lease expired");
    expect(detailText(row(history, 1), 1000, null)).toBe("rejects calls");
    expect(statusText(row(history, 2))).toBe("blocked");
    expect(detailText(row(history, 2), 2000, 2)).toBe("primary · waiting at a barrier");
    history.record(3000, [replica(1), replica(2)]);
    expect(now(history).rows.map(({ state }) => state)).toEqual(["online", "online"]);
  });

  it("bounds the number of samples", () => {
    const history = new StoreHistory();
    for (let i = 0; i < 1000; i++) history.record(i * 1000, [replica(1)]);
    expect(row(history, 1).samples.length).toBe(WINDOW_MS / 1000 + 1);
    for (let i = 0; i < 1000; i++) history.record(1_000_000 + i * 600, [replica(1)]);
    expect(row(history, 1).samples.length).toBe(200);
  });

  it("extends the sparklines back to the oldest sample", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1)]);
    expect(spanOf(now(history))).toBe(30_000);
    history.record(50_000, [replica(1)]);
    expect(spanOf(now(history))).toBe(50_000);
    history.record(170_000, [replica(1)]);
    history.record(190_000, [replica(1)]);
    expect(spanOf(now(history))).toBe(140_000);
  });

  it("picks the most frequently reported primary", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1, { primary: 1 }), replica(2, { primary: 2 }), replica(3)]);
    history.record(1, [
      replica(1, { primary: 1 }),
      replica(2, { primary: 3 }),
      replica(3, { primary: 3 }),
    ]);
    expect(now(history).primary).toBe(3);
  });
});

describe("a sparkline", () => {
  const rates = (queries: number | null) => ({
    ...{ gossip_sent: null, gossip_received: null, executed: null, queries },
  });
  const draw = (samples: [number, number | null][]) =>
    pathsOf(
      samples.map(([at, value]) => ({ at, rates: rates(value) })),
      "queries",
      WINDOW_MS,
      WINDOW_MS,
      10,
    ).map((part) => part.line);

  it("is split at unknown values and at gaps in polling", () => {
    const s = WINDOW_MS;
    expect(
      draw([
        [s - 1000, 10],
        [s, 0],
      ]),
    ).toHaveLength(1);
    expect(
      draw([
        [s - 2000, 10],
        [s - 1000, null],
        [s, 0],
      ]),
    ).toHaveLength(2);
    expect(
      draw([
        [s - 20_000, 10],
        [s, 0],
      ]),
    ).toHaveLength(2);
    expect(draw([[s, null]])).toHaveLength(0);
  });

  it("maps the maximum to the top and zero to the bottom", () => {
    expect(
      draw([
        [0, 10],
        [1000, 0],
      ]),
    ).toEqual(["M0 1.5L0 1.5L0.67 24.5"]);
  });
});

describe("the store view's text", () => {
  it("formats times and rates", () => {
    expect([ago(300), ago(12_300), ago(125_000)]).toEqual([
      ...["just now", "12 s ago", "2 min 05 s ago"],
    ]);
    expect([formatRate(null), formatRate(0), formatRate(0.25), formatRate(12_345.6)]).toEqual([
      ...["", "0/s", "0.3/s", "12,346/s"],
    ]);
  });

  it("announces status changes to screen readers", () => {
    const history = new StoreHistory();
    history.record(0, [replica(1), replica(2)]);
    const first = now(history).rows;
    expect(describeChanges(null, first)).toBeNull();
    history.record(1000, [replica(1, { service: "offline" }), lost(2)]);
    const words = "Replica 1 is offline. Replica 2 is unreachable.";
    expect(describeChanges(first, now(history).rows)).toBe(words);
    expect(describeChanges(first, first)).toBeNull();
    history.record(2000, [replica(1), spare(2)]);
    expect(describeChanges(first, now(history).rows)).toBe("Replica 2 is a spare.");
  });

  it("omits --server only if the store is the only one on this machine", () => {
    const store = (address: string, pid: number | null): ServiceInfo => ({
      ...{ kind: "store", address, addresses: [address], pid, folder: null, about: "3 replicas" },
    });
    const [here, other] = [store("127.0.0.1:1", 7), store("127.0.0.1:2", 8)];
    expect(addCommand(5, "127.0.0.1:1", [here])).toBe("rumormill store add 5");
    const whole = "rumormill store add 5 --server http://127.0.0.1:1";
    expect(addCommand(5, "127.0.0.1:1", [here, other])).toBe(whole);
    // A manually added store may not be discovered automatically, so the command needs `--server`.
    expect(addCommand(5, "127.0.0.1:1", [store("127.0.0.1:1", null)])).toBe(whole);
    expect(addCommand(5, "127.0.0.1:1", [store("127.0.0.1:1", null), other])).toBe(whole);
  });
});

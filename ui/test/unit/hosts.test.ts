// Tests the names of hosts in texts, and the cursor's place in a host's log.

import { expect, test } from "vitest";
import type { OutputLine } from "../../src/api/hosts";
import type { CursorRow } from "../../src/api/types";
import { countUpTo } from "../../src/hosts/lines";
import { withHostNames } from "../../src/model/hosts";
import type { RunModel } from "../../src/model/run";

function modelWith(fault: unknown): RunModel {
  const label = (peer: number) => ["db", "web"][peer - 1] ?? String(peer);
  return { run: { plan: { faults: [{ fault }] } }, peers: { label } } as unknown as RunModel;
}

test("only the numbers of named hosts are replaced", () => {
  const hosts = modelWith({ file_system: "ext4" });
  expect(withHostNames(hosts, "partition: peers 1, 2 | peer 12")).toBe(
    "partition: db, web | peer 12",
  );
  expect(withHostNames(hosts, "peers 1, 2 and 2 more crash")).toBe("db, web and 2 more crash");
  expect(withHostNames(hosts, "peer 1 is asked: greet peer 2")).toBe("db is asked: greet peer 2");
  expect(withHostNames(modelWith("heal"), "peer 1 crashes")).toBe("peer 1 crashes");
});

test("the cursor's event divides the lines of one instant", () => {
  const lines = ["9", "10", "11"].map((event) => ({ event, t: 1, kind: "output" }) as OutputLine);
  const at = (t: number, id: string) => ({ t, n: 1, of: 9, event: { id, t } }) as CursorRow;
  expect([at(0.5, "8"), at(1, "10"), at(2, "3")].map((it) => countUpTo(lines, it))).toEqual([
    0, 2, 3,
  ]);
});

// Loads an export into Perfetto's trace processor and compares the result with the recording.

import { execFileSync } from "node:child_process";
import { record } from "./oracle.mjs";
import { ask, install, openTrace } from "./perfetto.mjs";
import { bin, runs } from "./sandbox.mjs";
import { finish, holds } from "./steps.mjs";

/** Produces all exportable events: lost and duplicated messages, crashes, timers and notes. */
const EXPERIMENT = `experiment(
    title = "For another viewer",
    about = "Messages are lost and doubled, and a peer crashes.",
    protocol = "flood",
    parameters = [
        count("peers", 12, min = 4, help = "Number of peers"),
        expression("messages", "3", variables = ["peerid"], help = "Messages"),
    ],
    network = latency(uniform = ("5ms", "50ms")) + loss(0.1) + duplicate(0.1),
    faults = [at("100ms", crash(peers(3))), at("1s", restart(peers(3), disk = "kept"))],
    stop = time_limit("4s"),
)
`;

/** Evaluates a check once, without retrying. */
const check = (what, of) => holds(what, of, 0);

await finish(async () => {
  if (!install()) throw new Error("Perfetto's trace processor cannot be downloaded");
  const { id, trace } = record(EXPERIMENT, 11);
  const args = ["export", id, "--runs", runs, "--format", "perfetto"];
  const bytes = execFileSync(bin, args, { maxBuffer: 1 << 30 });
  const engine = await openTrace(new Uint8Array(bytes));
  const rows = (sql) => ask(engine, sql);

  await check("Perfetto reads an export without errors or data loss", async () => {
    const actual = await rows(
      "select name, value from stats where severity in ('error', 'data_loss') and value > 0",
    );
    if (actual.length > 0) throw new Error(JSON.stringify(actual));
    return true;
  });
  await check("each event is a slice at its time on its peer's track", async () => {
    const slices = await rows(
      `select extract_arg(slice.arg_set_id, 'args.id') as id, slice.ts as ts, thread.name as track
       from slice join thread_track on track_id = thread_track.id join thread using (utid)`,
    );
    const known = new Map(slices.map(({ id, ts, track }) => [String(id), { ts, track }]));
    const peers = trace.filter(({ peer }) => peer > 0);
    const is = ({ id, ns, peer }) =>
      known.get(id)?.ts === ns && known.get(id)?.track === `peer ${peer}`;
    const mismatch = peers.find((event) => !is(event));
    if (mismatch)
      throw new Error(`${JSON.stringify(mismatch)}: ${JSON.stringify(known.get(mismatch.id))}`);
    return peers.length > 1000 && slices.length === peers.length;
  });
  await check("each delivery has a flow arrow from its send", async () => {
    const arrows = await rows(
      `select extract_arg(sent.arg_set_id, 'args.id') as sent, extract_arg(got.arg_set_id, 'args.id') as got
       from flow join slice as sent on slice_out = sent.id join slice as got on slice_in = got.id`,
    );
    const actual = new Set(arrows.map(({ sent, got }) => `${sent} ${got}`));
    const deliveries = trace.filter(({ kind }) => kind === "delivered");
    return (
      trace.some(({ kind }) => kind === "dropped") &&
      actual.size === deliveries.length &&
      deliveries.every(({ id, cause }) => actual.has(`${cause} ${id}`))
    );
  });
  await check("the export names the run and its peers", async () => {
    const processes = (await rows("select name from process where name is not null")).map(
      ({ name }) => name,
    );
    const threads = await rows("select name from thread where name like 'peer %'");
    return processes.includes("network") && processes.length === 2 && threads.length === 12;
  });
});

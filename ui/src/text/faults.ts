// Describes the faults in a run's plan, in the lab's wording, and parses user-entered durations.

import type { Conditions, DiskFault, Fault, Parameter, Peers, Span, Strike } from "../api/faults";
import { secondsOf } from "../api/faults";
import { sidesOf } from "../model/partition";
import { exact, plural } from "./format";

/** Maximum number of peers listed individually. */
const SHOWN = 8;
/** Maximum peer count for which a partition's groups are expanded into individual peers. */
const RESOLVED_MAX = 2000;

/** Converts seconds to the plan's duration format. */
export function spanOf(seconds: number): Span {
  const secs = Math.floor(seconds);
  const nanos = Math.round((seconds - secs) * 1e9);
  return nanos === 1e9 ? { secs: secs + 1, nanos: 0 } : { secs, nanos };
}

const UNITS: Record<string, number> = {
  ns: 1e-9,
  us: 1e-6,
  µs: 1e-6,
  ms: 1e-3,
  s: 1,
  "": 1,
  m: 60,
  min: 60,
  h: 3600,
};

/** Parses a duration such as "250ms", "1.5 s" or "2" into seconds. Returns null if it is invalid. */
export function parseDuration(text: string): number | null {
  const parts = /^\s*(-?\d+(?:\.\d+)?)\s*([a-zµ]*)\s*$/.exec(text);
  const unit = UNITS[parts?.[2] ?? "?"];
  if (!parts || unit === undefined) return null;
  return Number(parts[1]) * unit;
}

function trimmed(number: number): string {
  return String(Number(number.toFixed(3)));
}

/** Formats a duration in the most compact unit: 250 ms, 1.5 s. */
export function formatDuration(seconds: number): string {
  const size = Math.abs(seconds);
  if (size === 0) return "0 s";
  if (size < 1e-3) return `${trimmed(seconds * 1e6)} µs`;
  if (size < 1) return `${trimmed(seconds * 1e3)} ms`;
  if (size < 120) return `${trimmed(seconds)} s`;
  if (size < 7200) return `${trimmed(seconds / 60)} min`;
  return `${trimmed(seconds / 3600)} h`;
}

/** Describes a peer selector: "peers 1, 2, 3". */
export function describePeers(peers: Peers): string {
  if (peers === "all") return "all peers";
  if ("numbers" in peers) {
    const { numbers } = peers;
    // Two further numbers are shorter than "and 2 more".
    const count = numbers.length <= SHOWN + 2 ? numbers.length : SHOWN;
    const more = numbers.length - count;
    const named = numbers.slice(0, count).join(", ");
    return `${numbers.length === 1 ? "peer" : "peers"} ${named}${more > 0 ? ` and ${more} more` : ""}`;
  }
  if ("share" in peers)
    return `peers from ${trimmed(peers.share.from * 100)} to ${trimmed(peers.share.to * 100)} %`;
  const { count, peers: drawn } = peers.random;
  const who = drawn && drawn.length <= SHOWN ? ` (${drawn.join(", ")})` : "";
  return `${count === 1 ? "1 random peer" : `${count} random peers`}${who}`;
}

function formatBitRate(bits: number): string {
  return bits >= 1e6 ? `${trimmed(bits / 1e6)} Mbit/s` : `${trimmed(bits / 1e3)} kbit/s`;
}

/** Describes link conditions: "30 % loss, 5 ms slower". */
export function describeConditions(of: Conditions): string {
  const parts = [
    of.loss > 0 ? `${trimmed(of.loss * 100)} % loss` : "",
    of.duplication > 0 ? `${trimmed(of.duplication * 100)} % duplicated` : "",
    of.reordering > 0
      ? `${trimmed(of.reordering * 100)} % reordered by up to ${formatDuration(secondsOf(of.reordering_by))}`
      : "",
    secondsOf(of.delay) > 0 ? `${formatDuration(secondsOf(of.delay))} slower` : "",
    of.bandwidth === null ? "" : formatBitRate(of.bandwidth),
    of.upload == null ? "" : `${formatBitRate(of.upload)} upload per peer`,
  ].filter(Boolean);
  return parts.join(", ") || "good";
}

function formatResolved(value: Parameter): string {
  if ("count" in value) return String(value.count);
  if ("number" in value) return String(value.number);
  if ("flag" in value) return String(value.flag);
  if ("text" in value) return value.text;
  if ("span" in value) return formatDuration(secondsOf(value.span));
  const runs = value.per_peer;
  const total = runs.reduce((sum, [each, peers]) => sum + each * peers, 0);
  const peers = runs.reduce((sum, [, peers]) => sum + peers, 0);
  return `${exact(total)} in total across ${plural(peers, "peer")}`;
}

const KINDS = ["count", "number", "flag", "text", "span", "per_peer"];

function isParameter(value: unknown): value is Parameter {
  const keys = typeof value === "object" && value !== null ? Object.keys(value) : [];
  return keys.length === 1 && KINDS.includes(keys[0] ?? "");
}

/** Formats a parameter's value, truncating long ones. */
export function formatParameter(value: unknown): string {
  if (isParameter(value)) return formatResolved(value);
  const text = typeof value === "string" ? value : (JSON.stringify(value) ?? "");
  return text.length > 160 ? `${text.slice(0, 160)}…` : text;
}

/** Builds a clause with `peers` as its subject and a verb that agrees in number. */
function clause(peers: Peers, [several, one]: [string, string], rest = ""): string {
  const isOne =
    typeof peers === "object" &&
    (("numbers" in peers && peers.numbers.length === 1) ||
      ("random" in peers && peers.random.count === 1));
  return `${describePeers(peers)} ${isOne ? one : several}${rest}`;
}

const HALVES = "peers from 0 to 50 % | peers from 50 to 100 %";

/** Describes a partition's sides as `Fault::describe` does. In a small run, lists every peer. */
function describePartition(groups: Peers[], size: number): string {
  const named = groups.map(describePeers).join(" | ");
  if (named === HALVES) return "partition into two halves";
  const resolved = size <= RESOLVED_MAX ? sidesOf(groups, size) : null;
  if (!resolved || size > 2 * SHOWN) {
    const hasRest = resolved?.counts.length !== groups.length;
    return `partition: ${named}${hasRest ? " | the rest" : ""}`;
  }
  const peers = Array.from({ length: size }, (_, i) => i + 1);
  const sides = resolved.counts
    .map((_, side) => peers.filter((peer) => resolved.of[peer] === side))
    .filter((numbers) => numbers.length > 0)
    .map((numbers) => describePeers({ numbers }));
  return sides.length > 1 ? `partition: ${sides.join(" | ")}` : "the network is not partitioned";
}

/** Describes a fault in one line. `size` is the number of peers in the run. */
export function describeFault(fault: Fault, size = Number.POSITIVE_INFINITY): string {
  if (fault === "heal") return "all links are healed";
  if (fault === "drop_in_flight") return "partitions also drop messages in flight";
  if (fault === "wait") return "the run may complete from now on";
  if ("intercept" in fault) {
    const { from, to } = fault.intercept.messages;
    return `messages from ${describePeers(from)} to ${describePeers(to)} are intercepted`;
  }
  if ("partition" in fault) return describePartition(fault.partition.groups, size);
  if ("cut" in fault) {
    const [from, to] = [describePeers(fault.cut.from), describePeers(fault.cut.to)];
    return fault.cut.both ? `cut between ${from} and ${to}` : `cut from ${from} to ${to}`;
  }
  if ("link" in fault) {
    const { from, to, conditions } = fault.link;
    const holds = conditions ? describeConditions(conditions) : "default conditions";
    return `from ${describePeers(from)} to ${describePeers(to)}: ${holds}`;
  }
  if ("conditions" in fault) return `network: ${describeConditions(fault.conditions)}`;
  if ("crash" in fault) return clause(fault.crash.peers, ["crash", "crashes"]);
  if ("restart" in fault) {
    const how = fault.restart.disk === "kept" ? "from disk" : "with an empty disk";
    return clause(fault.restart.peers, ["restart", "restarts"], ` ${how}`);
  }
  if ("kill" in fault) return clause(fault.kill.peers, ["are", "is"], " killed");
  if ("shutdown" in fault) return clause(fault.shutdown.peers, ["shut", "shuts"], " down");
  if ("recreate" in fault) return clause(fault.recreate.peers, ["are", "is"], " recreated");
  if ("reset_connections" in fault)
    return `the connections of ${describePeers(fault.reset_connections.peers)} are reset`;
  if ("forget_connections" in fault)
    return `the network forgets the connections of ${describePeers(fault.forget_connections.peers)}`;
  if ("disk" in fault)
    return `disk of ${describePeers(fault.disk.peers)}: ${describeDiskFault(fault.disk.fault)}`;
  if ("pause" in fault) return clause(fault.pause.peers, ["pause", "pauses"]);
  if ("resume" in fault) return clause(fault.resume.peers, ["resume", "resumes"]);
  if ("slow" in fault) {
    const by = secondsOf(fault.slow.by);
    return by === 0
      ? clause(fault.slow.peers, ["are", "is"], " no longer slow")
      : clause(
          fault.slow.peers,
          ["take", "takes"],
          ` ${formatDuration(by)} for each message or timer`,
        );
  }
  if ("clock" in fault) {
    const { peers, offset_ns, drift_ppm } = fault.clock;
    const sign = offset_ns < 0 ? "-" : "+";
    const jump = formatDuration(Math.abs(offset_ns) / 1e9);
    return `clock skew on ${describePeers(peers)}: ${sign}${jump}, ${drift_ppm} ppm`;
  }
  if ("nat" in fault) {
    const { peers, kind } = fault.nat;
    const nat = kind === "public" ? "no" : `a ${kind.replace("_", "-")}`;
    return clause(peers, ["are", "is"], ` behind ${nat} NAT`);
  }
  if ("sessions" in fault)
    return `links have sessions, with a timeout of ${formatDuration(secondsOf(fault.sessions.timeout))}`;
  if ("file_system" in fault)
    return `power cuts follow the ${fault.file_system} model of file systems`;
  if ("host_format" in fault) return `hosts follow the rules of format ${fault.host_format}`;
  if ("first_start" in fault) return `the first start of hosts is ${fault.first_start}`;
  if ("stress" in fault) return `a seed is ${fault.stress} a stress run`;
  if ("retime" in fault) return `the run goes on with timing ${fault.retime}`;
  if ("convergence" in fault)
    return `updates have ${formatDuration(secondsOf(fault.convergence))} to spread before the final reads`;
  if ("final_reads" in fault)
    return `the final reads begin, and have ${formatDuration(secondsOf(fault.final_reads.within))} to succeed`;
  if ("shared_start" in fault)
    return `${exact(fault.shared_start.seeds)} seeds share the start, until ${formatDuration(secondsOf(fault.shared_start.until))}`;
  if ("event_limit" in fault) return `the run may have ${exact(fault.event_limit.events)} events`;
  if ("fault_point" in fault)
    return `the fault point "${fault.fault_point.name}" fires at ${describePeers(fault.fault_point.peers)}`;
  if ("reseed" in fault)
    return `random numbers of ${describePeers(fault.reseed.peers)}: seed ${fault.reseed.seed}`;
  if ("await_ready" in fault) return "the plan waits until the hosts are ready";
  if ("set_command" in fault)
    return `the command of ${describePeers(fault.set_command.peers)} is now ${fault.set_command.command.join(" ")}`;
  if ("strike" in fault)
    return `at ${describePeers(fault.strike.peers)}, ${describeStrike(fault.strike.strike)} ${fault.strike.site}`;
  if ("join" in fault) return clause(fault.join.peers, ["join", "joins"]);
  if ("request" in fault)
    return clause(fault.request.peers, ["receive", "receives"], ` request: ${fault.request.text}`);
  // The lab replaces adaptive faults with concrete ones, but another program's recording may still contain them.
  if (!("set" in fault)) return Object.keys(fault).join();
  return Object.entries(fault.set.parameters)
    .map(([name, value]) => `${name} is now ${formatResolved(value)}`)
    .join(", ");
}

function describeDiskFault(fault: DiskFault): string {
  if (typeof fault === "string")
    return { copy: "copied", corrupt: "a record corrupted", fill: "full", free: "space freed" }[
      fault
    ];
  if ("lose_tail" in fault) return `last commits lost (${fault.lose_tail.commits})`;
  if ("lose_pending" in fault) return `crash, pending writes lost (${fault.lose_pending.writes})`;
  return fault.roll_back.detected ? "rolled back" : "rolled back undetected";
}

function describeStrike(strike: Strike): string {
  const lasting = (what: string, span: Span) => `${what} for ${formatDuration(secondsOf(span))}`;
  if (strike === "fail") return "the disk fails once";
  if ("stall" in strike) return lasting("a thread stalls", strike.stall);
  if ("slow" in strike) return lasting("a thread is slow", strike.slow);
  if ("freeze" in strike) return lasting("all threads stop", strike.freeze);
  if ("fill_disk" in strike) return lasting("the disk is full", strike.fill_disk);
  return "flip_bit" in strike ? "a bit of the file flips" : "the file loses its end";
}

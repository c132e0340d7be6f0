// Text summary of a graph: exact counts, the selected path, the active partition and the last peer reached.

import { Heal } from "../inspector/breaking";
import { sideName } from "../model/grouping";
import type { Bench } from "../model/run";
import { watchRun } from "../state/bench";
import { theme } from "../state/preferences";
import { selectedPeer } from "../state/route";
import { conditionsWords } from "../words/faults";
import { exact, outOf, plural, quoted, span } from "../words/format";
import { readPalette } from "./colors";
import { type Branch, wayTo } from "./layout/tree";
import { sideColor } from "./paint/sides";
import { goal } from "./settings";
import type { Layout, NetworkReport, Report } from "./talk";

interface Props {
  bench: Bench;
  report: Report;
  layout: Layout;
  branches: readonly Branch[];
}

/** Maximum number of peers listed for a path. Longer paths are elided in the middle. */
const STATIONS_MAX = 8;

export function Words({ bench, report, layout, branches }: Props) {
  watchRun();
  return (
    <div class="picture-words" aria-live="off">
      {goal.value !== null && <PathWords bench={bench} report={report} />}
      {layout === "tree" && <TreeWords bench={bench} branches={branches} />}
      {report.sides.length > 0 && <SideWords sides={report.sides} />}
      <NetworkSummary networkState={report.networkState} />
      <OverlayWords bench={bench} report={report} />
      <Drawn bench={bench} report={report} />
    </div>
  );
}

/** Shows the exact counts when not everything is drawn. */
function Drawn({ bench, report }: { bench: Bench; report: Report }) {
  const { edges, known } = report;
  if (!bench.aggregated && edges >= known) return null;
  return (
    <p data-testid="graph-counts">
      {bench.aggregated && groupsSentence(bench)}
      {outOf(edges, known, "link")}
      {bench.aggregated ? " between groups" : ""} drawn
    </p>
  );
}

/** Shows the neighbor link counts when not all are drawn, and the value of the longest bar. */
function OverlayWords({ bench, report }: { bench: Bench; report: Report }) {
  const { names, totals } = bench.relations;
  const { drawn, known } = report.related;
  const all = names.flatMap((name, i) => {
    const links = totals[i]?.[1] ?? 0;
    return links > 0 ? [`${exact(links)} ${quoted(name)}`] : [];
  });
  const isPart = bench.aggregated ? all.length > 0 : known > drawn;
  if (!isPart && report.longest === 0) return null;
  return (
    <p data-testid="graph-related">
      {isPart && `Neighbor links: ${all.join(", ")}; `}
      {isPart && (drawn > 0 ? `${exact(drawn)} drawn` : notDrawn(bench))}
      {report.longest > 0 && `${isPart ? ". " : ""}Longest bar: ${exact(report.longest)}`}
    </p>
  );
}

const notDrawn = ({ aggregated }: Bench) =>
  aggregated ? "too many to draw" : "hover over a peer to see its links";

function groupsSentence({ run, groups }: Bench): string {
  const size = `${plural(run.peers, "peer")} in ${plural(groups.count, "group")} of ${exact(groups.each)}`;
  const state = `${exact(groups.up)} up, ${exact(groups.done)} done`;
  return `${size}: ${state}; ${plural(run.messages.sent, "message")}; `;
}

function PathWords({ bench, report: { path, forward } }: { bench: Bench; report: Report }) {
  const to = goal.value ?? 0;
  if (!path)
    return (
      <p data-testid="graph-path">
        No path to peer {bench.peers.label(to)} over the links observed so far
      </p>
    );
  return (
    <p data-testid="graph-path">
      {way(bench, path)}: {plural(path.length - 1, "hop")}
      {forward ? "" : ", ignoring link direction"}
    </p>
  );
}

function way(bench: Bench, peers: readonly number[]): string {
  const names = peers.map((peer) => bench.peers.label(peer));
  if (names.length <= STATIONS_MAX) return names.join(" → ");
  const half = STATIONS_MAX / 2;
  return [...names.slice(0, half), "…", ...names.slice(-half)].join(" → ");
}

function TreeWords({ bench, branches }: { bench: Bench; branches: readonly Branch[] }) {
  watchRun();
  const grown = branches.filter((branch) => branch.t <= bench.now);
  const last = grown.reduce<Branch | null>((a, b) => (a && a.t >= b.t ? a : b), null);
  if (!last) return <p data-testid="graph-tree">No message has been delivered yet</p>;
  const chosen = grown.find((branch) => branch.peer === selectedPeer.value);
  const by = (branch: Branch) =>
    `after ${span(branch.t)}, via ${way(bench, wayTo(grown, branch.peer))}`;
  return (
    <>
      {chosen && chosen !== last && (
        <p data-testid="graph-tree-peer">
          Peer {bench.peers.label(chosen.peer)} was reached {by(chosen)}
        </p>
      )}
      <p data-testid="graph-tree">
        {plural(grown.length, "peer")} reached; the last was peer {bench.peers.label(last.peer)}{" "}
        {by(last)}
      </p>
    </>
  );
}

function SideWords({ sides }: { sides: readonly number[] }) {
  const palette = readPalette(theme.value === "dark");
  return (
    <p data-testid="graph-sides">
      Active partition:{" "}
      {sides.map((peers, side) => (
        <span class="side" key={sideName(side)}>
          <i class="swatch" style={{ background: sideColor(side, palette) }} />
          {sideName(side)} {plural(peers, "peer")}
        </span>
      ))}
      <Heal />
    </p>
  );
}

/** Legend of the link fault markers, with counts over the observed links. */
function NetworkSummary({ networkState }: { networkState: NetworkReport }) {
  const { isBroken, cut, worse, conditions, everywhere } = networkState;
  if (!isBroken && !everywhere) return null;
  return (
    <p data-testid="graph-network" data-cut={cut} data-worse={worse}>
      {isBroken && cut + worse === 0 && "Only links with no traffic so far are cut or degraded"}
      {cut > 0 && (
        <span class="side">
          <svg class="sign cut" viewBox="0 0 14 12" aria-hidden="true">
            <path d="M0 6h4M10 6h4M4 11 6 1M8 11 10 1" />
          </svg>
          {plural(cut, "link")} cut
        </span>
      )}
      {worse > 0 && (
        <span class="side">
          <svg class="sign worse" viewBox="0 0 14 12" aria-hidden="true">
            <path d="M7 2 11 6 7 10 3 6Z" />
          </svg>
          {plural(worse, "link")}
          {conditions ? `: ${conditionsWords(conditions)}` : " degraded"}
        </span>
      )}
      {isBroken && <Heal />}
      {everywhere && <span class="side">All links: {conditionsWords(everywhere)}</span>}
    </p>
  );
}

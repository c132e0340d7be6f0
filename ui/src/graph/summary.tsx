// Text summary of a graph: exact counts, the selected path, the active partition and the last peer reached.

import { Heal } from "../inspector/fault-controls";
import { sideName } from "../model/grouping";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { theme } from "../state/preferences";
import { selectedPeer } from "../state/route";
import { describeConditions } from "../text/faults";
import { exact, outOf, plural, quoted, span } from "../text/format";
import { readPalette } from "./colors";
import { type Branch, pathTo } from "./layout/tree";
import { sideColor } from "./paint/partition";
import { goal } from "./settings";
import type { Layout, NetworkReport, Report } from "./worker-messages";

interface Props {
  model: RunModel;
  report: Report;
  layout: Layout;
  branches: readonly Branch[];
}

/** Maximum number of peers listed for a path. Longer paths are elided in the middle. */
const PATH_PEERS_MAX = 8;

export function GraphSummary({ model, report, layout, branches }: Props) {
  watchRun();
  return (
    <div class="picture-words" aria-live="off">
      {goal.value !== null && <PathSummary model={model} report={report} />}
      {layout === "tree" && <TreeSummary model={model} branches={branches} />}
      {report.sides.length > 0 && <PartitionSummary sides={report.sides} />}
      <NetworkSummary networkState={report.networkState} />
      <RelationSummary model={model} report={report} />
      <Drawn model={model} report={report} />
    </div>
  );
}

/** Shows the exact link and group counts if the graph omits or aggregates anything. */
function Drawn({ model, report }: { model: RunModel; report: Report }) {
  const { edges, known } = report;
  if (!model.aggregated && edges >= known) return null;
  return (
    <p data-testid="graph-counts">
      {model.aggregated && groupsSentence(model)}
      {outOf(edges, known, "link")}
      {model.aggregated ? " between groups" : ""} drawn
    </p>
  );
}

/** Shows how many neighbor links exist if only some are drawn, and the largest gauge value. */
function RelationSummary({ model, report }: { model: RunModel; report: Report }) {
  const { names, totals } = model.relations;
  const { drawn, known } = report.related;
  const all = names.flatMap((name, i) => {
    const links = totals[i]?.[1] ?? 0;
    return links > 0 ? [`${exact(links)} ${quoted(name)}`] : [];
  });
  const isPart = model.aggregated ? all.length > 0 : known > drawn;
  if (!isPart && report.longest === 0) return null;
  return (
    <p data-testid="graph-related">
      {isPart && `Neighbor links: ${all.join(", ")}; `}
      {isPart && (drawn > 0 ? `${exact(drawn)} drawn` : notDrawn(model))}
      {report.longest > 0 && `${isPart ? ". " : ""}Longest bar: ${exact(report.longest)}`}
    </p>
  );
}

const notDrawn = ({ aggregated }: RunModel) =>
  aggregated ? "too many to draw" : "hover over a peer to see its links";

function groupsSentence({ run, groups }: RunModel): string {
  const size = `${plural(run.peers, "peer")} in ${plural(groups.count, "group")} of ${exact(groups.each)}`;
  const state = `${exact(groups.up)} up, ${exact(groups.done)} done`;
  return `${size}: ${state}; ${plural(run.messages.sent, "message")}; `;
}

function PathSummary({ model, report: { path, forward } }: { model: RunModel; report: Report }) {
  const to = goal.value ?? 0;
  if (!path)
    return (
      <p data-testid="graph-path">
        No path to peer {model.peers.label(to)} over the links observed so far
      </p>
    );
  return (
    <p data-testid="graph-path">
      {formatPath(model, path)}: {plural(path.length - 1, "hop")}
      {forward ? "" : ", ignoring link direction"}
    </p>
  );
}

function formatPath(model: RunModel, peers: readonly number[]): string {
  const names = peers.map((peer) => model.peers.label(peer));
  if (names.length <= PATH_PEERS_MAX) return names.join(" → ");
  const half = PATH_PEERS_MAX / 2;
  return [...names.slice(0, half), "…", ...names.slice(-half)].join(" → ");
}

function TreeSummary({ model, branches }: { model: RunModel; branches: readonly Branch[] }) {
  watchRun();
  const grown = branches.filter((branch) => branch.t <= model.now);
  const last = grown.reduce<Branch | null>((a, b) => (a && a.t >= b.t ? a : b), null);
  if (!last) return <p data-testid="graph-tree">No message has been delivered yet</p>;
  const chosen = grown.find((branch) => branch.peer === selectedPeer.value);
  const by = (branch: Branch) =>
    `after ${span(branch.t)}, via ${formatPath(model, pathTo(grown, branch.peer))}`;
  return (
    <>
      {chosen && chosen !== last && (
        <p data-testid="graph-tree-peer">
          Peer {model.peers.label(chosen.peer)} was reached {by(chosen)}
        </p>
      )}
      <p data-testid="graph-tree">
        {plural(grown.length, "peer")} reached; the last was peer {model.peers.label(last.peer)}{" "}
        {by(last)}
      </p>
    </>
  );
}

function PartitionSummary({ sides }: { sides: readonly number[] }) {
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

/** Legend of the link fault markers. Its counts include only links that have carried traffic. */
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
          {conditions ? `: ${describeConditions(conditions)}` : " degraded"}
        </span>
      )}
      {isBroken && <Heal />}
      {everywhere && <span class="side">All links: {describeConditions(everywhere)}</span>}
    </p>
  );
}

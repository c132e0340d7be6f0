// The lists of an overlay's nodes and membership events.

import { VirtualList } from "../../frame/virtual-list";
import { plural, span } from "../../text/format";
import { ago } from "../services/text";
import { type OverlayNode, type OverlayState, timeoutRemaining } from "./model";
import { describeLinks, describeMembershipEvent } from "./text";

const NODE_PX = 40;
const LINE_PX = 22;

interface Props {
  now: OverlayState;
  chosen: string | null;
  choose(node: string | null): void;
}

export function Nodes({ now, chosen, choose }: Props) {
  const { nodes, silence_s } = now;
  return (
    <VirtualList
      count={nodes.length}
      height={NODE_PX}
      label="Nodes"
      testid="tracker-nodes"
      row={(i) => {
        const node = nodes[i];
        if (!node) return null;
        const isChosen = node.node === chosen;
        return (
          <NodeRow
            key={node.node}
            node={node}
            silence_s={silence_s}
            chosen={isChosen}
            choose={() => choose(isChosen ? null : node.node)}
          />
        );
      }}
    />
  );
}

interface RowProps {
  node: OverlayNode;
  silence_s: number;
  chosen: boolean;
  choose(): void;
}

function NodeRow({ node, silence_s, chosen, choose }: RowProps) {
  const { standing, silent_s, incarnation, reporters } = node;
  return (
    <li
      class="node-row"
      aria-current={chosen}
      data-testid={`node-${node.node}`}
      data-standing={standing}
      data-links={node.links.length}
    >
      <button type="button" class="node-name" aria-pressed={chosen} onClick={choose}>
        {node.node}
      </button>
      <span class="node-standing" data-standing={standing}>
        {standing === "alive" ? "up" : "suspect"}
      </span>
      <span
        class="node-life"
        title={`The tracker probes a node after ${span(silence_s)} of silence`}
      >
        <i style={{ transform: `scaleX(${timeoutRemaining(node, silence_s)})` }} />
      </span>
      <span class="number">seen {ago(silent_s * 1000)}</span>
      <span class="quiet number node-aside">
        {describeLinks(node)}
        {incarnation > 1 && ` · registered ${incarnation} times`}
        {reporters.length > 0 && ` · reported by ${plural(reporters.length, "node")}`}
      </span>
    </li>
  );
}

/** Lists the membership events, newest first. */
export function MembershipEvents({ now: { log }, choose }: Omit<Props, "chosen">) {
  return (
    <VirtualList
      count={log.length}
      height={LINE_PX}
      label="Membership events"
      testid="tracker-log"
      row={(i) => {
        const line = log[i];
        if (!line) return null;
        return (
          <li class="node-line" key={i} data-event={line.event}>
            <span class="number quiet">{ago(line.ago_s * 1000)}</span>
            <button type="button" class="row-button" onClick={() => choose(line.node)}>
              {line.node}
            </button>
            <span title={describeMembershipEvent(line)}>{describeMembershipEvent(line)}</span>
          </li>
        );
      }}
    />
  );
}

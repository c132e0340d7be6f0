// Lists the causal chain that led to the selected event.

import { VirtualList } from "../frame/virtual-list";
import { describeIn, kindLabel } from "../log/format";
import { peerName } from "../model/hosts";
import type { RunModel } from "../model/run";
import { seekEvent } from "../state/cursor";
import { updateRoute } from "../state/route";
import { formatLogTime, plural, quoted, span } from "../text/format";
import { describeCone } from "../text/sentences";
import type { Cones } from "./cones";
import type { EventCones } from "./selection";

const ROW_PX = 22;

export function pathSentence(model: RunModel, { event, cones }: EventCones): string {
  const label = (peer: number) => (peer > 0 ? peerName(model, peer) : "the network");
  const root = cones.path[0] ?? event;
  if (event.kind === "violated" && event.peer === 0)
    return `Detected at ${span(event.t)} for the whole run; no single event caused it.`;
  const hops = cones.path.filter((e) => e.kind === "delivered").length;
  if (root.id === event.id)
    return `This event has no cause: it originated at ${label(event.peer)} at ${span(event.t)}.`;
  const through = hops === 0 ? "without a message" : `through ${plural(hops, "message")}`;
  return `The chain began at ${label(root.peer)} at ${span(root.t)} (${root.kind}) and reached ${label(event.peer)} ${through}, ${span(event.t - root.t)} later.`;
}

interface Props {
  model: RunModel;
  chosen: EventCones | null;
  error: string | null;
  /** Zooms the diagram to the whole chain. */
  showPath: () => void;
  /** Hides the peers that are not in the chain. */
  onlyPath: () => void;
}

export function CausalChain({ model, chosen, error, showPath, onlyPath }: Props) {
  if (error) return <p class="drawer-empty">{error}</p>;
  if (!chosen)
    return <p class="drawer-empty">Click an event or a message to see its causal chain.</p>;
  const { event, cones } = chosen;
  const { path } = cones;
  return (
    <div class="drawer-list">
      <p class="drawer-words">
        <span data-testid="why-words" role="status">
          <strong>{eventTitle(event, model.peers.label(event.peer))}</strong>{" "}
          {pathSentence(model, chosen)}
        </span>
        <span class="grow" />
        <button
          type="button"
          class="plain"
          data-testid="go-there"
          title="Move the cursor to just after this event"
          onClick={() => seekEvent(event.id)}
        >
          Go to event
        </button>
        <button type="button" class="plain" title="Zoom to the causal chain" onClick={showPath}>
          Zoom to chain
        </button>
        <button
          type="button"
          class="plain"
          title="Show only the peers in the causal chain"
          onClick={onlyPath}
        >
          Hide other peers
        </button>
      </p>
      <VirtualList
        key={event.id}
        count={path.length}
        height={ROW_PX}
        label="Causal chain"
        testid="path"
        follow
        row={(i) => {
          const step = path[i];
          if (!step) return null;
          const before = path[i - 1];
          return (
            <li key={step.id}>
              <button
                type="button"
                class={`event-line ${step.kind === "delivered" ? "hop" : ""}`}
                data-event={step.id}
                aria-current={step.id === event.id}
                onClick={() => updateRoute({ event: step.id })}
              >
                <span class="number quiet">{formatLogTime(step.t)}</span>
                <span class="number quiet">{before ? `+${span(step.t - before.t)}` : ""}</span>
                <span class="number">{step.peer > 0 ? model.peers.label(step.peer) : "net"}</span>
                <span class={`log-kind ${kindLabel(step)}`}>{kindLabel(step)}</span>
                <span class="log-text">{describeIn(model, step)}</span>
              </button>
            </li>
          );
        }}
      />
    </div>
  );
}

/** Formats an event's title, such as `Peer 3: timer "Again".` */
export function eventTitle({ peer, kind, name }: EventCones["event"], label: string): string {
  return `${peer > 0 ? `Peer ${label}` : "Run"}: ${kind}${name ? ` ${quoted(name)}` : ""}.`;
}

/** Shows the size of each causal cone beside its colour in the diagram. */
export function ConeSummary({ cones }: { cones: Cones }) {
  return (
    <span
      class="cone-words number"
      data-testid="cone-words"
      title="Event counts exclude the event itself; peer counts include its own peer"
    >
      <i class="cone-past" />
      causal past: {describeCone(cones.pastEvents, cones.past.size)}
      <i class="cone-future" />
      causal future: {describeCone(cones.futureEvents, cones.future.size)}
    </span>
  );
}

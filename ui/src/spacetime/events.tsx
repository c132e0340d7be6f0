// The visible events as a list, which is the diagram's text alternative for screen readers.

import { VirtualList } from "../frame/virtual-list";
import { describeIn, kindLabel } from "../log/format";
import type { RunModel } from "../model/run";
import { route, updateRoute } from "../state/route";
import { exact, formatLogTime, plural, span } from "../text/format";
import type { Span } from "./geometry";
import type { Scene } from "./scene";

const ROW_PX = 22;

/** Defaults for the fields that an event may omit. */
const EMPTY = {
  ...{ community: "", other: null, value: 0, goal: 0, bytes: 0, text: "", cause: null },
};

export function VisibleEvents({
  model,
  scene,
  range,
}: {
  model: RunModel;
  scene: Scene;
  range: Span;
}) {
  const [from, to] = range;
  const marks = scene.marks.filter(({ event }) => event.t >= from && event.t <= to);
  const selected = route.value.at === "run" ? route.value.event : null;
  if (scene.density)
    return (
      <p class="drawer-empty">
        Too many events to list ({exact(scene.total)}). Zoom in, or select fewer peers.
      </p>
    );
  return (
    <div class="drawer-list">
      <p class="drawer-words quiet">
        {plural(marks.length, "event")} from {span(from)} to {span(to)}
      </p>
      <VirtualList
        count={marks.length}
        height={ROW_PX}
        label="Visible events"
        testid="events-in-sight"
        row={(i) => {
          const event = marks[i]?.event;
          if (!event) return null;
          return (
            <li key={event.id}>
              <button
                type="button"
                class="event-line"
                data-event={event.id}
                aria-current={event.id === selected}
                onClick={() => updateRoute({ event: event.id })}
              >
                <span class="number quiet">{formatLogTime(event.t)}</span>
                <span class="number">{model.peers.label(event.peer)}</span>
                <span class={`log-kind ${kindLabel(event)}`}>{kindLabel(event)}</span>
                <span class="log-text">{describeIn(model, { ...EMPTY, ...event })}</span>
              </button>
            </li>
          );
        }}
      />
    </div>
  );
}

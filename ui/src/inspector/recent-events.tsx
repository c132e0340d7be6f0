// The most recent events of a peer or link, up to the cursor.

import { useEffect, useState } from "preact/hooks";
import { lab } from "../api/client";
import type { LogLine } from "../api/types";
import { describeIn, kindLabel } from "../log/format";
import type { RunModel } from "../model/run";
import { cursor, inPast } from "../state/cursor";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { span } from "../text/format";

const LINES = 14;
const DEBOUNCE_MS = 120;
const POLL_INTERVAL_MS = 1000;

interface Props {
  model: RunModel;
  peer: number;
  /** If set, only events that also involve this peer are shown. */
  other?: number;
}

export function RecentEvents({ model, peer, other }: Props) {
  watchRun();
  const [lines, setLines] = useState<LogLine[]>([]);
  const run = model.run.id;
  const at = inPast.value ? cursor.value?.event : null;
  const isStatic = model.present.state === "ended" || inPast.value;
  useEffect(() => {
    const stop = new AbortController();
    const about = (line: LogLine) =>
      (line.peer === peer || line.other === peer) &&
      (other === undefined || line.peer === other || line.other === other);
    const limit = other === undefined ? LINES : 20 * LINES;
    const before = at ? { before: at.id } : {};
    const load = () =>
      lab
        .log(run, { peer: String(peer), limit, ...before }, stop.signal)
        .then((page) => {
          const found = page.events.filter(about);
          // Add the event at the cursor, which the `before` filter excludes.
          const all = at && about(at) ? [...found, at] : found;
          setLines(all.slice(-LINES));
        })
        // Keep the previous data on failure; the page header reports connection errors.
        .catch(() => undefined);
    const first = setTimeout(() => void load(), isStatic ? DEBOUNCE_MS : 0);
    const timer = isStatic ? undefined : setInterval(load, POLL_INTERVAL_MS);
    return () => {
      stop.abort();
      clearTimeout(first);
      clearInterval(timer);
    };
  }, [run, peer, other, isStatic, at?.id]);
  if (lines.length === 0) return null;
  return (
    <section class="latest">
      <h3>
        Recent events
        <button type="button" class="plain" onClick={() => updateRoute({ view: "log" })}>
          Open log
        </button>
      </h3>
      <ul>
        {[...lines].reverse().map((event) => (
          <li key={event.id}>
            <button
              type="button"
              class="latest-line"
              title={describeIn(model, event)}
              onClick={() => updateRoute({ event: event.id })}
            >
              <span class="number quiet">{span(event.t)}</span>
              <span class={`log-kind ${kindLabel(event)}`}>{kindLabel(event)}</span>
              <span class="log-text">{describeIn(model, event)}</span>
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}

// The list of search results. A click selects the event.

import { VirtualList } from "../frame/virtual-list";
import { describeIn, kindLabel } from "../log/format";
import { peerName } from "../model/hosts";
import type { RunModel } from "../model/run";
import { exact, formatLogTime, plural, span } from "../text/format";
import {
  findMore,
  nextResult,
  RESULTS_MAX,
  type Result,
  type Search,
  search,
  selectResult,
} from "./state";

const ROW_PX = 22;

/** Summarizes the results, and says so if they are incomplete. */
export function resultsSentence(now: Search): string {
  if (now.error) return "The search failed.";
  if (now.busy && now.results.length === 0) return "Searching…";
  const many = now.results.length;
  const what = now.pairs ? plural(many, "match", "matches") : plural(many, "event");
  const of = plural(now.scanned, "event");
  if (many === 0) return `No matches in ${of}.`;
  return now.more ? `${what} found so far.` : `${what} found in ${of}.`;
}

export function SearchResultList({ model }: { model: RunModel }) {
  const now = search.value;
  if (!now) return <p class="drawer-empty">No search yet. Click the search box for examples.</p>;
  const more = now.more && now.results.length < RESULTS_MAX;
  return (
    <div class="drawer-list">
      <p class="drawer-words">
        <span data-testid="found-words" data-count={now.results.length} data-more={now.more}>
          {resultsSentence(now)}
        </span>
        {now.at >= 0 && (
          <span class="quiet number">
            {exact(now.at + 1)} of {exact(now.results.length)}
          </span>
        )}
        <span class="grow" />
        {more && (
          <button type="button" class="plain" disabled={now.busy} onClick={() => void findMore()}>
            Load more
          </button>
        )}
        {now.results.length > 0 && <Steps />}
      </p>
      <VirtualList
        key={`${now.run} ${now.text}`}
        count={now.results.length}
        height={ROW_PX}
        label="Search results"
        testid="found"
        row={(i) => (
          <Line
            key={i}
            model={model}
            result={now.results[i]}
            current={i === now.at}
            choose={() => selectResult(i)}
          />
        )}
      />
    </div>
  );
}

function Steps() {
  return (
    <>
      <button type="button" class="plain" title="Previous (N)" onClick={() => nextResult(-1)}>
        Previous
      </button>
      <button type="button" class="plain" title="Next (n)" onClick={() => nextResult(1)}>
        Next
      </button>
    </>
  );
}

interface LineProps {
  model: RunModel;
  result: Result | undefined;
  current: boolean;
  choose: () => void;
}

function Line({ model, result, current, choose }: LineProps) {
  if (!result) return null;
  const [first, second] = result;
  return (
    <li>
      <button type="button" class="event-line" aria-current={current} onClick={choose}>
        <span class="number quiet">{formatLogTime(first.t)}</span>
        <span class="number">{first.peer > 0 ? model.peers.label(first.peer) : "net"}</span>
        <span class={`log-kind ${kindLabel(first)}`}>{kindLabel(first)}</span>
        <span class="log-text">
          {describeIn(model, first)}
          {second && (
            <span class="quiet">
              {" "}
              … {span(second.t - first.t)} later, {peerName(model, second.peer)}: {second.kind}{" "}
              {describeIn(model, second)}
            </span>
          )}
        </span>
      </button>
    </li>
  );
}

// The event log view, with filters by kind, peer and text.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { VirtualList } from "../frame/virtual-list";
import { hasHosts } from "../model/hosts";
import { type Entry, isGap } from "../model/log-buffer";
import type { RunModel } from "../model/run";
import { SearchBox } from "../search/box";
import { KINDS } from "../search/query";
import { SearchResultList } from "../search/results";
import { followSearch, search } from "../search/state";
import { watchRun } from "../state/open-run";
import { route, updateRoute } from "../state/route";
import { formatLogTime, plural } from "../text/format";
import { describeIn, kindLabel } from "./format";
import { type Filter, isEmpty, useLines } from "./lines";

const ROW_PX = 22;

const NO_FILTER: Filter = { kind: "", text: "", peer: "" };

/** The filter persists across views and is reset when the run changes. */
const chosen = signal<{ run: string; filter: Filter }>({ run: "", filter: NO_FILTER });

const searching = signal(false);

function filterOf(run: string): Filter {
  return chosen.value.run === run ? chosen.value.filter : NO_FILTER;
}

export function LogView({ model }: { model: RunModel }) {
  watchRun();
  useEffect(followSearch, []);
  return (
    <div class="log">
      <FilterBar model={model} />
      {(searching.value || search.value) && (
        <div class="log-search">
          <SearchBox />
        </div>
      )}
      {search.value ? <SearchResultList model={model} /> : <Lines model={model} />}
    </div>
  );
}

function Lines({ model }: { model: RunModel }) {
  watchRun();
  const filter = filterOf(model.run.id);
  const lines = useLines(model, filter);
  return (
    <>
      {lines.error && (
        <p class="notice" role="alert">
          {lines.error}
        </p>
      )}
      {lines.entries.length === 0 ? (
        <p class="empty">
          {isEmpty(filter)
            ? "No events yet. They appear when the first peer starts."
            : "No event matches this filter. Esc clears it."}
        </p>
      ) : (
        <VirtualList
          key={JSON.stringify(filter)}
          count={lines.entries.length}
          height={ROW_PX}
          label="Events"
          testid="log"
          follow
          prepended={lines.prepended}
          atTop={lines.more ? lines.older : undefined}
          row={(i) => (
            <Line key={keyOf(lines.entries[i], i)} model={model} entry={lines.entries[i]} />
          )}
        />
      )}
    </>
  );
}

function keyOf(entry: Entry | undefined, index: number): string {
  return !entry || isGap(entry) ? `gap ${index}` : entry.id;
}

function FilterBar({ model }: { model: RunModel }) {
  const run = model.run.id;
  const now = filterOf(run);
  const change = (part: Partial<Filter>) => {
    chosen.value = { run, filter: { ...now, ...part } };
  };
  return (
    <search
      class="log-filter"
      onKeyDown={(event) => {
        if (event.key === "Escape") change(NO_FILTER);
      }}
    >
      <select
        aria-label="Event kind"
        data-testid="log-kind"
        value={now.kind}
        onChange={(event) => change({ kind: event.currentTarget.value })}
      >
        <option value="">all kinds</option>
        {KINDS.map((kind) => (
          <option key={kind}>{kind}</option>
        ))}
      </select>
      <input
        type="search"
        id="log-filter"
        data-testid="log-filter"
        placeholder="Filter by text ( / )"
        aria-label="Filter events by text"
        value={now.text}
        onInput={(event) => change({ text: event.currentTarget.value })}
      />
      {hasHosts(model) ? (
        <select
          aria-label="Host"
          data-testid="log-host"
          value={now.peer}
          onChange={(event) => change({ peer: event.currentTarget.value })}
        >
          <option value="">all hosts</option>
          {Array.from({ length: model.size }, (_, index) => (
            <option key={index} value={index + 1}>
              {model.peers.label(index + 1)}
            </option>
          ))}
        </select>
      ) : (
        <input
          class="short number"
          type="text"
          inputMode="numeric"
          data-testid="log-peer"
          placeholder="peer"
          aria-label="Peer"
          value={now.peer}
          onInput={(event) => change({ peer: event.currentTarget.value.replace(/\D/g, "") })}
        />
      )}
      <button
        type="button"
        class="plain"
        data-testid="log-search"
        aria-expanded={searching.value || search.value !== null}
        title="Search the whole trace for text or a two-event pattern"
        onClick={() => {
          searching.value = !searching.value;
        }}
      >
        Search…
      </button>
      <span class="grow" />
      {model.traceDropped > 0 && (
        <span class="quiet">{plural(model.traceDropped, "event")} dropped from the trace</span>
      )}
      <span class="quiet number">{plural(model.run.events, "event")}</span>
    </search>
  );
}

function Line({ model, entry }: { model: RunModel; entry: Entry | undefined }) {
  if (!entry) return null;
  if (isGap(entry))
    return (
      <li class="log-line gap">{plural(entry.gap, "event")} skipped; set a filter to see more</li>
    );
  const selected = route.value.at === "run" && route.value.event === entry.id;
  return (
    <li class="log-line" aria-current={selected}>
      <span class="number quiet">{formatLogTime(entry.t)}</span>
      {entry.peer > 0 ? (
        <button
          type="button"
          class="row-button number"
          onClick={() => updateRoute({ peer: entry.peer })}
        >
          {model.peers.label(entry.peer)}
        </button>
      ) : (
        <span class="quiet">net</span>
      )}
      <span class={`log-kind ${kindLabel(entry)}`}>{kindLabel(entry)}</span>
      <button
        type="button"
        class="log-text"
        title={entry.text}
        onClick={() => updateRoute({ event: selected ? null : entry.id, link: null })}
      >
        {describeIn(model, entry)}
      </button>
    </li>
  );
}

// A peer's state at the cursor: fields, pending timers, incoming messages, disk and clock.

import type { ComponentChildren } from "preact";
import type { PeerState, Pending } from "../api/recording";
import type { RunModel } from "../model/run";
import { cursor } from "../state/cursor";
import { leftFolded, leftTab } from "../state/preferences";
import { updateRoute } from "../state/route";
import { adopt, canAdopt, set } from "../state/run-form";
import { bytes, exact, span } from "../text/format";
import { usePeerState } from "./peer-state";
import { StateTree } from "./tree";

/** Maximum number of entries listed. The rest are shown only as a count. */
const SHOWN = 8;

export function StateSection({ model, id }: { model: RunModel; id: number }) {
  if (model.run.mode !== "sim") return <NoState model={model} />;
  return <Simulated model={model} id={id} />;
}

/** Shown for real processes and external programs, whose state cannot be inspected. */
function NoState({ model }: { model: RunModel }) {
  return (
    <section class="holding" data-testid="no-state">
      <h3>State</h3>
      <p class="quiet">
        {model.run.mode === "processes"
          ? "The state of a real process cannot be inspected; only its events are traced. Simulate the experiment to see every field."
          : "This program reports events, but not its state."}
      </p>
      {model.run.mode === "processes" && canAdopt(model.run) && (
        <button
          type="button"
          class="plain"
          onClick={() => {
            adopt(model.run);
            set("mode", "sim");
            leftTab.value = "experiments";
            leftFolded.value = false;
          }}
        >
          Simulate with this seed
        </button>
      )}
    </section>
  );
}

function Simulated({ model, id }: { model: RunModel; id: number }) {
  const { state, error, isLoading } = usePeerState(model.run.id, id, cursor.value);
  if (!state)
    return (
      <section class="holding">
        <h3>State</h3>
        <p class={error ? "field-error" : "quiet"} data-testid="state-error">
          {error ?? "Loading state…"}
        </p>
      </section>
    );
  return (
    <div
      class={isLoading ? "outdated" : ""}
      data-testid="peer-state"
      data-t={state.t}
      data-event={state.event ?? ""}
    >
      <section class="holding">
        <h3>
          State
          <span class="quiet number">at {span(state.t)}</span>
        </h3>
        {state.changed.length > 0 && (
          <p class="quiet">The last event changed the highlighted fields.</p>
        )}
        <StateTree state={state.state} before={state.before} changed={state.changed} />
      </section>
      <Timers of={state} />
      <Inbox of={state} model={model} />
      <Waiting of={state} model={model} />
      <Disk of={state} />
      <Clock of={state} />
    </div>
  );
}

interface PartProps {
  title: string;
  count: number;
  open?: boolean;
  children: ComponentChildren;
}

function Part({ title, count, open = false, children }: PartProps) {
  if (count === 0) return null;
  return (
    <details class="part" open={open} data-testid={`part-${title.split(" ")[0]?.toLowerCase()}`}>
      <summary>
        {title} <span class="quiet number">{exact(count)}</span>
      </summary>
      {children}
      {count > SHOWN && <p class="quiet">and {exact(count - SHOWN)} more</p>}
    </details>
  );
}

function Timers({ of }: { of: PeerState }) {
  return (
    <Part title="Timers" count={of.timers.length + of.timers_more}>
      <ul class="pairs">
        {of.timers.slice(0, SHOWN).map((timer, i) => (
          <li key={i} title={timer.at === null ? undefined : `at ${span(timer.at)}`}>
            <When at={timer.at} now={of.t} />
            <span class="code wrap">{timer.text || timer.kind}</span>
          </li>
        ))}
      </ul>
    </Part>
  );
}

/** Shows the time until a pending input reaches the peer. */
function When({ at, now }: { at: number | null; now: number }) {
  return (
    <span class="number quiet">{at === null ? "queued" : `in ${span(Math.max(0, at - now))}`}</span>
  );
}

function Inputs({ list, now, model }: { list: Pending[]; now: number; model: RunModel }) {
  return (
    <ul class="pairs">
      {list.slice(0, SHOWN).map((input, i) => (
        <li key={i} title={input.text}>
          <When at={input.at} now={now} />
          <span>
            {input.what === "message" ? input.kind : `${input.what} ${input.kind}`}
            <From peer={input.from} model={model} />
            {input.bytes > 0 && <span class="quiet"> {bytes(input.bytes)}</span>}
          </span>
        </li>
      ))}
    </ul>
  );
}

function From({ peer, model }: { peer: number | null; model: RunModel }) {
  if (peer === null) return null;
  return (
    <>
      {" "}
      from{" "}
      <button type="button" class="row-button" onClick={() => updateRoute({ peer })}>
        {model.peers.label(peer)}
      </button>
    </>
  );
}

function Inbox({ of, model }: { of: PeerState; model: RunModel }) {
  return (
    <Part title="In flight to this peer" count={of.inbox.length + of.inbox_more}>
      <Inputs list={of.inbox} now={of.t} model={model} />
    </Part>
  );
}

function Waiting({ of, model }: { of: PeerState; model: RunModel }) {
  return (
    <Part title="Waiting to be processed" count={of.waiting.length + of.waiting_more} open>
      <Inputs list={of.waiting} now={of.t} model={model} />
    </Part>
  );
}

function Disk({ of }: { of: PeerState }) {
  const { entries, more } = of.disk;
  return (
    <Part title="Disk" count={entries.length + more}>
      <ul class="pairs">
        {entries.slice(0, SHOWN).map((entry) => (
          <li key={entry.key} title={`${entry.key}: ${entry.value}`}>
            <span class="code wrap">{entry.key}</span>
            <span class="code">
              {entry.value} <span class="quiet">{bytes(entry.bytes)}</span>
              {!entry.durable && <em class="not-durable"> not durable yet</em>}
            </span>
          </li>
        ))}
      </ul>
      <p class="quiet number">{bytes(of.disk.bytes)} in total</p>
    </Part>
  );
}

function Clock({ of }: { of: PeerState }) {
  const { offset_ns, drift_ppm } = of.clock;
  if (offset_ns === 0 && drift_ppm === 0) return null;
  const sign = offset_ns < 0 ? "−" : "+";
  return (
    <p class="clock number" data-testid="peer-clock">
      Clock offset {sign}
      {span(Math.abs(offset_ns) / 1e9)}, drift {exact(drift_ppm)} ppm
    </p>
  );
}

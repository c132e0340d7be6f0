// Inspector panel for an event: its fields, message body, causal chain and direct effects.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { sentenceOf } from "../api/client";
import { type Cone, fetchRecordedEvent, type MessageBody, recording } from "../api/recording";
import type { LogLine, Run } from "../api/types";
import { describe, describeIn, kindLabel, textOf } from "../log/format";
import type { RunModel } from "../model/run";
import { resultText } from "../protocol/operations";
import { cursor, seekEvent } from "../state/cursor";
import { updateRoute } from "../state/route";
import { exact, plural, span } from "../text/format";
import { describeCone } from "../text/sentences";
import { formatDebugText } from "../text/values";
import { EFFECTS_MAX, type Effects, effectsOf } from "./effects";
import { hexRows } from "./hex";

/** Maximum number of causal chain events listed. The space-time diagram shows them all. */
const PATH_SHOWN = 12;

type Label = (peer: number) => string;

interface EventDetails {
  line: LogLine | null;
  cone: Cone | null;
  effects: Effects | null;
  effectsError: string | null;
  body: MessageBody | null;
  bodyError: string | null;
  error: string | null;
}

const NOTHING: EventDetails = {
  ...{
    line: null,
    cone: null,
    effects: null,
    effectsError: null,
    body: null,
    bodyError: null,
    error: null,
  },
};

const errorText = (error: unknown) => sentenceOf(error);

function useEvent(of: Run, id: string): EventDetails {
  const run = of.id;
  const [known, setKnown] = useState<EventDetails>(NOTHING);
  useEffect(() => {
    const stop = new AbortController();
    const add = (more: Partial<EventDetails>) => {
      if (!stop.signal.aborted) setKnown((before) => ({ ...before, ...more }));
    };
    const load = async () => {
      const line = await fetchRecordedEvent(of, id, stop.signal);
      if (!line)
        return add({ error: "The run has no event with this id. It may not be recorded yet." });
      add({ line });
      const cone = recording.cone(run, id, stop.signal).then((cone) => add({ cone }));
      const effects = effectsOf(of, line, stop.signal)
        .then((effects) => add({ effects }))
        .catch((error) => add({ effectsError: errorText(error) }));
      if (line.kind === "sent" || line.kind === "delivered" || line.kind === "dropped")
        await recording
          .message(run, id, stop.signal)
          .then((body) => add({ body }))
          .catch((error) => add({ bodyError: errorText(error) }));
      await Promise.all([cone, effects]);
    };
    setKnown(NOTHING);
    load().catch((error: unknown) => add({ error: errorText(error) }));
    return () => stop.abort();
  }, [run, id]);
  return known;
}

export function EventPanel({ model, id }: { model: RunModel; id: string }) {
  const known = useEvent(model.present, id);
  const { line, error } = known;
  if (!line)
    return (
      <p class={error ? "field-error" : "quiet"} data-testid="event-error">
        {error ?? "Loading the event…"}
      </p>
    );
  const label = (peer: number) => model.peers.label(peer);
  const operation = model.published.operationOf(id);
  return (
    <div data-testid="event" data-event={line.id} data-kind={line.kind}>
      <p>
        <b class={`log-kind ${kindLabel(line)}`}>{kindLabel(line)}</b> {describeIn(model, line)}
      </p>
      {operation && (
        <p data-testid="event-operation">
          #{operation.id} <strong>{formatDebugText(operation.text)}</strong> →{" "}
          {resultText(operation)}
        </p>
      )}
      <Fields line={line} model={model} />
      <div class="acts">
        {cursor.value?.event?.id !== line.id && (
          <button
            type="button"
            class="act"
            data-testid="go-there"
            title="Move the cursor to just after this event"
            onClick={() => seekEvent(line.id)}
          >
            Go to event
          </button>
        )}
        <button
          type="button"
          class="act"
          data-testid="in-spacetime"
          onClick={() => updateRoute({ view: "spacetime", event: line.id })}
        >
          Show in space-time
        </button>
      </div>
      <Body known={known} />
      <CausalChain label={label} known={known} />
      {known.effects ? (
        <DirectEffects label={label} {...known.effects} />
      ) : (
        <p class="quiet">{known.effectsError ?? "Searching the recording for its effects…"}</p>
      )}
    </div>
  );
}

function Fields({ line, model }: { line: LogLine; model: RunModel }) {
  return (
    <dl class="facts">
      <dt>time</dt>
      <dd class="number" title={`${line.t} s`}>
        {line.t.toFixed(6)} s
      </dd>
      {line.peer > 0 && (
        <Fact name="peer">
          <PeerButton peer={line.peer} model={model} />
        </Fact>
      )}
      {line.other && (
        <Fact name={line.kind === "sent" || line.kind === "dropped" ? "to" : "from"}>
          <PeerButton peer={line.other} model={model} />
        </Fact>
      )}
      {line.name && <Fact name="name">{line.name}</Fact>}
      {line.goal > 0 && (
        <Fact name="target">
          {exact(line.value)}/{exact(line.goal)}
        </Fact>
      )}
      {line.bytes > 0 && <Fact name="size">{plural(line.bytes, "byte")}</Fact>}
      {model.communities.length > 1 && line.community && (
        <Fact name="community">{line.community}</Fact>
      )}
      {line.text && <Fact name="text">{textOf(line)}</Fact>}
    </dl>
  );
}

function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <>
      <dt>{name}</dt>
      <dd class="number wrap">{children}</dd>
    </>
  );
}

function PeerButton({ peer, model }: { peer: number; model: RunModel }) {
  return (
    <button type="button" class="row-button" onClick={() => updateRoute({ peer })}>
      {model.peers.label(peer)}
    </button>
  );
}

function Body({ known }: { known: EventDetails }) {
  const { body, bodyError } = known;
  if (bodyError)
    return (
      <section>
        <h3>Message</h3>
        <p class="quiet">{bodyError}</p>
      </section>
    );
  if (!body) return null;
  const rows = hexRows(body.bytes);
  const short = rows.length > 0 && body.bytes.length / 2 < body.length;
  return (
    <section data-testid="message" data-source={body.source}>
      <h3>Message</h3>
      {body.text && <pre class="body-text">{formatDebugText(body.text)}</pre>}
      <table class="hex code">
        <caption class="unseen">Message bytes</caption>
        <tbody>
          {rows.map((row) => (
            <tr key={row.offset}>
              <th scope="row">{row.offset}</th>
              <td>{row.bytes}</td>
              <td class="quiet">{row.letters}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="quiet">
        {short ? `Truncated to ${plural(body.bytes.length / 2, "byte")}. ` : ""}
        {body.source === "re-executed"
          ? "Reconstructed by replaying the simulation."
          : "As recorded."}
      </p>
    </section>
  );
}

function CausalChain({ known, label }: { known: EventDetails; label: Label }) {
  const { cone } = known;
  if (!cone) return null;
  const path = cone.path.slice(0, -1);
  const shown = path.slice(-PATH_SHOWN);
  return (
    <section data-testid="why" data-steps={cone.path.length}>
      <h3>
        Causal chain <span class="quiet number">{plural(path.length, "step")}</span>
      </h3>
      {path.length === 0 ? (
        <p class="quiet">
          {known.line?.peer === 0
            ? "This event applies to the whole run."
            : "This event has no cause in the trace."}
        </p>
      ) : (
        <>
          {path.length > shown.length && (
            <p class="quiet">{plural(path.length - shown.length, "earlier step")}</p>
          )}
          <EventList label={label} lines={shown} />
        </>
      )}
      {cone.past.events + cone.future.events > 0 && (
        <p class="quiet number">
          Causal past: {describeCone(cone.past.events, cone.past.peers.length)}. Causal future:{" "}
          {describeCone(cone.future.events, cone.future.peers.length)}.
        </p>
      )}
    </section>
  );
}

function DirectEffects({ lines, more, label }: Effects & { label: Label }) {
  const rest = lines.length - PATH_SHOWN;
  if (lines.length === 0 && !more) return null;
  return (
    <section data-testid="effects" data-count={lines.length} data-more={more}>
      <h3>
        Direct effects{" "}
        <span class="quiet number">
          {more ? "at least " : ""}
          {plural(lines.length, "event")}
        </span>
      </h3>
      {lines.length === 0 && <p class="quiet">None in the part of the trace that was searched.</p>}
      <EventList label={label} lines={lines.slice(0, PATH_SHOWN)} />
      {rest > 0 && (
        <p class="quiet">
          and {more ? "at least " : ""}
          {exact(rest)} more
          {more ? ` (results are limited to ${exact(EFFECTS_MAX)})` : ""}
        </p>
      )}
    </section>
  );
}

function EventList({ lines, label }: { lines: LogLine[]; label: Label }) {
  return (
    <ul class="latest">
      {lines.map((line) => (
        <li key={line.id}>
          <button
            type="button"
            class="latest-line"
            title={describe(line, label)}
            data-event={line.id}
            onClick={() => updateRoute({ event: line.id })}
          >
            <span class="number quiet">{span(line.t)}</span>
            <span class={`log-kind ${kindLabel(line)}`}>{kindLabel(line)}</span>
            <span class="log-text">
              {line.peer > 0 ? `${label(line.peer)}: ` : ""}
              {describe(line, label)}
            </span>
          </button>
        </li>
      ))}
    </ul>
  );
}

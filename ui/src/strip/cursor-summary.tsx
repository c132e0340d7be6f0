// The cursor's position as text, and the message totals up to it.

import { describeIn } from "../log/format";
import { peerName } from "../model/hosts";
import { measuresBytes, measuresLoss } from "../model/message-metrics";
import type { RunModel } from "../model/run";
import { cursor, inPast, seekTarget } from "../state/cursor";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { runEnd, timeline, timelineError } from "../state/timeline";
import { bytes, count, exact, plural, span } from "../text/format";

export function CursorSummary({ of }: { of: RunModel }) {
  return (
    <div class={`band ${inPast.value ? "past" : ""}`} data-testid="band">
      <p class="band-words" role="status" aria-live="off">
        <CursorPosition of={of} />
      </p>
      <MessageTotals of={of} />
    </div>
  );
}

function CursorPosition({ of }: { of: RunModel }) {
  watchRun();
  const at = cursor.value;
  if (timeline.value?.recorded === false)
    return <span class="quiet">This run has no recording, so it cannot be rewound.</span>;
  if (!at) return <span class="quiet">{timelineError.value ?? "Loading the timeline…"}</span>;
  const t = seekTarget.value ?? at.t;
  const event = at.event;
  const where = inPast.value
    ? `${span(t)} of ${span(runEnd.value)}`
    : of.present.state === "ended"
      ? `end: ${span(at.t)}`
      : span(at.t);
  return (
    <>
      <strong class="band-name">
        {inPast.value ? "past" : of.present.state === "ended" ? "" : "live"}
      </strong>
      <span class="number">{where}</span>
      <span class="quiet number">
        event {exact(at.n)} of {exact(at.of)}
      </span>
      {event && (
        <button
          type="button"
          class="band-event"
          data-testid="cursor-event"
          data-event={event.id}
          title="Inspect this event"
          onClick={() => updateRoute({ event: event.id, peer: null, link: null })}
        >
          <b>{event.kind}</b> {event.peer > 0 && `at ${peerName(of, event.peer)}`}{" "}
          {describeIn(of, event)}
        </button>
      )}
    </>
  );
}

function MessageTotals({ of }: { of: RunModel }) {
  watchRun();
  const { messages } = of.run;
  const delivered = messages.delivered > 0 ? `, ${exact(messages.delivered)} delivered` : "";
  return (
    <dl class="figures">
      <Figure
        name="messages"
        value={count(messages.sent)}
        title={`${exact(messages.sent)} sent${delivered}`}
        testid="messages-sent"
        data={messages.sent}
      />
      {measuresLoss(of.present) && (
        <Figure
          name="lost"
          value={count(messages.dropped)}
          title={`${plural(messages.dropped, "message")} lost`}
          testid="messages-dropped"
          data={messages.dropped}
        />
      )}
      {measuresBytes(of.present) && (
        <Figure
          name=""
          value={bytes(messages.bytes)}
          title={`${plural(messages.bytes, "byte")} sent`}
          testid="messages-bytes"
          data={messages.bytes}
        />
      )}
    </dl>
  );
}

interface FigureProps {
  name: string;
  value: string;
  title: string;
  testid: string;
  data: number;
}

function Figure({ name, value, title, testid, data }: FigureProps) {
  return (
    <div title={title}>
      <dt class={name ? "quiet" : "unseen"}>{name || "bytes"}</dt>
      <dd class="number" data-testid={testid} data-value={data}>
        {value}
      </dd>
    </div>
  );
}

// A form that sends a call to a front end or a command to a replica, and lists the latest responses.

import { useState } from "preact/hooks";
import { parseRequest } from "../../inspector/fault-forms";
import type { RunModel } from "../../model/run";
import { applyFaults, busy, faultMode } from "../../state/faults";
import { updateRoute } from "../../state/route";
import { span } from "../../text/format";
import { responseText, useResponses } from "./responses";

/** Maximum number of front ends, and of replicas, in the menu. The inspector reaches the others. */
const OFFERED_MAX = 40;

interface Props {
  model: RunModel;
  replicas: readonly number[];
}

export function RequestForm({ model, replicas }: Props) {
  const all = Array.from({ length: model.size }, (_, i) => i + 1);
  const frontEnds = all.filter((peer) => !replicas.includes(peer)).slice(0, OFFERED_MAX);
  const [chosen, setChosen] = useState<number | null>(null);
  const [text, setText] = useState("");
  const [problem, setProblem] = useState<string | null>(null);
  const peer = chosen ?? frontEnds[0] ?? replicas[0] ?? 1;
  const examples = model.published.requestsAt(peer);
  const now = faultMode.value;
  const label = (id: number) => model.peers.label(id);
  const submit = (event: Event) => {
    event.preventDefault();
    const parsed = parseRequest({ numbers: [peer] }, text);
    setProblem("problem" in parsed ? parsed.problem : null);
    if (!("problem" in parsed)) void applyFaults(...parsed.faults);
  };
  return (
    <section class="asking" aria-label="Send a request" data-can={now.can}>
      {now.can === "nothing" ? (
        <p class="quiet">{now.why}</p>
      ) : (
        <form class="asking-form" noValidate onSubmit={submit}>
          <label>
            Request to{" "}
            <select
              data-testid="asking-peer"
              value={String(peer)}
              onChange={(event) => setChosen(Number(event.currentTarget.value))}
            >
              {frontEnds.map((id) => (
                <option key={id} value={id}>
                  front end {label(id)}
                </option>
              ))}
              {replicas.slice(0, OFFERED_MAX).map((id) => (
                <option key={id} value={id}>
                  replica {label(id)}
                </option>
              ))}
            </select>
          </label>
          <input
            type="text"
            class="code"
            aria-label="Request"
            data-testid="asking-text"
            list="asking-examples"
            autocomplete="off"
            spellcheck={false}
            placeholder={examples.map(({ example }) => example).join(", ")}
            aria-invalid={problem !== null}
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
          <datalist id="asking-examples">
            {examples.map(({ example, about }) => (
              <option key={example} value={example} label={about} />
            ))}
          </datalist>
          <button
            type="submit"
            class="act"
            data-testid="asking-apply"
            aria-disabled={busy.value}
            title={
              now.can === "branch" ? "Add the request to a branch that starts at the cursor" : ""
            }
          >
            {now.can === "branch" ? "Send in a branch…" : "Send"}
          </button>
        </form>
      )}
      {problem && (
        <p class="field-error" role="alert">
          {problem}
        </p>
      )}
      <Responses model={model} />
    </section>
  );
}

function Responses({ model }: { model: RunModel }) {
  const responses = useResponses(model);
  if (responses.length === 0) return null;
  return (
    <ul class="answers" aria-label="Recent requests and responses" data-testid="answers">
      {responses.map((line) => (
        <li key={line.id} class={line.kind === "fault" ? "quiet" : ""}>
          <button
            type="button"
            class="row-button number"
            title="Show this event"
            onClick={() => updateRoute({ event: line.id })}
          >
            {span(line.t)}
          </button>
          {line.kind === "fault" ? (
            <span>{line.text}</span>
          ) : (
            <span title={line.text}>
              peer {model.peers.label(line.peer)} returned <code>{responseText(line)}</code>
            </span>
          )}
        </li>
      ))}
    </ul>
  );
}

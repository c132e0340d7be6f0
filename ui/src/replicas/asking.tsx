// The request form below the replicas: sends a call to a front end or a command to a replica, and lists the latest
// responses.

import { useState } from "preact/hooks";
import { asked } from "../inspector/forms";
import type { Bench } from "../model/run";
import { act, busy, hands } from "../state/hands";
import { adjust } from "../state/route";
import { span } from "../words/format";
import { answerWords, useAnswers } from "./answers";

/** Maximum number of front ends and of replicas in the menu. Others are reachable through the inspector. */
const OFFERED_MAX = 40;

interface Props {
  bench: Bench;
  replicas: readonly number[];
}

export function Asking({ bench, replicas }: Props) {
  const all = Array.from({ length: bench.size }, (_, i) => i + 1);
  const fronts = all.filter((peer) => !replicas.includes(peer)).slice(0, OFFERED_MAX);
  const [chosen, setChosen] = useState<number | null>(null);
  const [text, setText] = useState("");
  const [wrong, setWrong] = useState<string | null>(null);
  const peer = chosen ?? fronts[0] ?? replicas[0] ?? 1;
  const examples = bench.published.requestsAt(peer);
  const now = hands.value;
  const label = (id: number) => bench.peers.label(id);
  const ask = (event: Event) => {
    event.preventDefault();
    const parsed = asked({ numbers: [peer] }, text);
    setWrong("wrong" in parsed ? parsed.wrong : null);
    if (!("wrong" in parsed)) void act(...parsed.faults);
  };
  return (
    <section class="asking" aria-label="Send a request" data-can={now.can}>
      {now.can === "nothing" ? (
        <p class="quiet">{now.why}</p>
      ) : (
        <form class="asking-form" noValidate onSubmit={ask}>
          <label>
            Request to{" "}
            <select
              data-testid="asking-peer"
              value={String(peer)}
              onChange={(event) => setChosen(Number(event.currentTarget.value))}
            >
              {fronts.map((id) => (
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
            aria-invalid={wrong !== null}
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
            disabled={busy.value}
            title={
              now.can === "branch" ? "Add the request to a branch that starts at the cursor" : ""
            }
          >
            {now.can === "branch" ? "Send in a branch…" : "Send"}
          </button>
        </form>
      )}
      {wrong && (
        <p class="field-error" role="alert">
          {wrong}
        </p>
      )}
      <Answers bench={bench} />
    </section>
  );
}

/** The most recent requests and responses, newest first. */
function Answers({ bench }: { bench: Bench }) {
  const answers = useAnswers(bench);
  if (answers.length === 0) return null;
  return (
    <ul class="answers" aria-label="Recent requests and responses" data-testid="answers">
      {answers.map((line) => (
        <li key={line.id} class={line.kind === "fault" ? "quiet" : ""}>
          <button
            type="button"
            class="row-button number"
            title="Show this event"
            onClick={() => adjust({ event: line.id })}
          >
            {span(line.t)}
          </button>
          {line.kind === "fault" ? (
            <span>{line.text}</span>
          ) : (
            <span title={line.text}>
              peer {bench.peers.label(line.peer)} returned <code>{answerWords(line)}</code>
            </span>
          )}
        </li>
      ))}
    </ul>
  );
}

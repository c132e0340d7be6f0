// A small form under a button: how slow, which request, what delay.

import { useState } from "preact/hooks";
import type { Request } from "../model/published";

/** One field of it. */
export interface AskField {
  name: string;
  label: string;
  value: string;
  /** An example, for an empty field. */
  hint?: string;
}

interface Props {
  /** What the button says. */
  verb: string;
  testid: string;
  fields: AskField[];
  /** Texts to choose from for the first field. */
  examples?: readonly Request[];
  /** Does it with what was typed; gives a sentence when that is not right. */
  apply: (values: Record<string, string>) => string | null;
  close: () => void;
}

export function AskForm({ verb, testid, fields, examples = [], apply, close }: Props) {
  const [typed, setTyped] = useState<Record<string, string>>({});
  const [wrong, setWrong] = useState<string | null>(null);
  const submit = (event: Event) => {
    event.preventDefault();
    const values = Object.fromEntries(fields.map((f) => [f.name, typed[f.name] ?? f.value]));
    const why = apply(values);
    setWrong(why);
    if (why === null) close();
  };
  return (
    <form class="ask" data-testid={`${testid}-form`} noValidate onSubmit={submit}>
      {fields.map((field, i) => (
        <label key={field.name}>
          <span>{field.label}</span>
          <input
            type="text"
            class="code"
            autocomplete="off"
            spellcheck={false}
            placeholder={field.hint}
            data-testid={`${testid}-${field.name}`}
            aria-invalid={wrong !== null}
            value={typed[field.name] ?? field.value}
            ref={(at) => {
              if (i === 0 && at && document.activeElement?.closest(".ask") === null) at.select();
            }}
            onInput={(event) => setTyped({ ...typed, [field.name]: event.currentTarget.value })}
            onKeyDown={(event) => {
              if (event.key !== "Escape") return;
              event.stopPropagation();
              close();
            }}
          />
        </label>
      ))}
      {examples.length > 0 && (
        <ul class="requests" aria-label="Requests that the peer accepts" data-testid="requests">
          {examples.map(({ example, about }) => (
            <li key={example}>
              <button type="button" onClick={() => setTyped({ [fields[0]?.name ?? ""]: example })}>
                <code>{example}</code> <span class="quiet">{about}</span>
              </button>
            </li>
          ))}
        </ul>
      )}
      {wrong && (
        <p class="field-error" role="alert">
          {wrong}
        </p>
      )}
      <div class="ask-buttons">
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="act" data-testid={`${testid}-apply`}>
          {verb}
        </button>
      </div>
    </form>
  );
}

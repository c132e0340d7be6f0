// An inline form for an action's arguments, such as a delay or a request.

import { useState } from "preact/hooks";
import type { Request } from "../model/published";

export interface ActionField {
  name: string;
  label: string;
  value: string;
  hint?: string;
}

interface Props {
  /** Label of the submit button. */
  verb: string;
  testid: string;
  fields: ActionField[];
  /** Suggested values for the first field. */
  examples?: readonly Request[];
  /** Applies the entered values. Returns an error message if they are invalid. */
  apply: (values: Record<string, string>) => string | null;
  close: () => void;
}

export function ActionForm({ verb, testid, fields, examples = [], apply, close }: Props) {
  const [typed, setTyped] = useState<Record<string, string>>({});
  const [problem, setProblem] = useState<string | null>(null);
  const submit = (event: Event) => {
    event.preventDefault();
    const values = Object.fromEntries(fields.map((f) => [f.name, typed[f.name] ?? f.value]));
    const why = apply(values);
    setProblem(why);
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
            aria-invalid={problem !== null}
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
      {problem && (
        <p class="field-error" role="alert">
          {problem}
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

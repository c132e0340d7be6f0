// The form field for one parameter, generated from its declaration in the experiment.

import type { Param, Value } from "../api/types";
import { check, errors, isModified, reset, setValue, values } from "../state/run-form";
import { exact } from "../text/format";
import { errorSentence } from "../text/sentences";

export function Field({ param }: { param: Param }) {
  const { name } = param;
  const fieldErrors = errors.value.filter((e) => e.field === name);
  const warnings = check.value?.warnings?.filter((w) => w.field === name) ?? [];
  const total = check.value?.totals?.[name];
  const id = `param-${name}`;
  return (
    <div class={`field ${param.kind === "expression" ? "field-wide" : ""}`}>
      <label for={id} title={param.help ?? undefined}>
        {parameterLabel(name)}
        {isModified(name) && (
          <button
            type="button"
            class="undo"
            title={`Reset to ${String(param.default)}`}
            aria-label={`Reset ${parameterLabel(name)} to ${String(param.default)}`}
            onClick={() => reset(name)}
          >
            ↺
          </button>
        )}
      </label>
      <Input param={param} id={id} bad={fieldErrors.length > 0} />
      {param.help && (
        <p class={param.kind === "expression" ? "field-help" : "unseen"} id={`help-${name}`}>
          {param.help}
        </p>
      )}
      {total !== undefined && fieldErrors.length === 0 && (
        <p class="field-total number" data-testid={`total-${name}`}>
          = {exact(total)} in total
        </p>
      )}
      {fieldErrors.map((error) => (
        <p class="field-error" key={error.message} data-testid={`error-${name}`} role="alert">
          {errorSentence(error)}
        </p>
      ))}
      {warnings.map((warning) => (
        <p class="field-warning" key={warning.message}>
          {warning.message}
        </p>
      ))}
    </div>
  );
}

/** Converts a parameter name to a label: anti_entropy becomes "anti entropy". */
export function parameterLabel(name: string): string {
  return name.replaceAll("_", " ");
}

function Input({ param, id, bad }: { param: Param; id: string; bad: boolean }) {
  const { name, kind } = param;
  const value = values.value[name] ?? param.default;
  const common = {
    id,
    name,
    "data-testid": id,
    "aria-invalid": bad,
    ...(param.help ? { "aria-describedby": `help-${name}` } : {}),
  };
  if (kind === "flag")
    return (
      <input
        {...common}
        type="checkbox"
        checked={value === true}
        onChange={(event) => setValue(name, event.currentTarget.checked)}
      />
    );
  if (kind === "choice")
    return (
      <select
        {...common}
        value={String(value)}
        onChange={(event) => setValue(name, event.currentTarget.value)}
      >
        {(param.choices ?? []).map((choice) => (
          <option key={choice}>{choice}</option>
        ))}
      </select>
    );
  const numeric = kind === "count" || kind === "number";
  return (
    <input
      {...common}
      type="text"
      inputMode={numeric ? "decimal" : "text"}
      class={numeric || kind === "span" ? "short number" : "code"}
      autocomplete="off"
      spellcheck={false}
      value={String(value)}
      onInput={(event) =>
        setValue(name, numeric ? asNumber(event.currentTarget.value) : event.currentTarget.value)
      }
    />
  );
}

/** Parses a number, or returns the text unchanged so that the lab can report the error. */
export function asNumber(text: string): Value {
  const trimmed = text.trim();
  const number = Number(trimmed);
  // Convert only if the text round-trips, so that partial input such as "1." is preserved.
  return trimmed !== "" && String(number) === trimmed ? number : text;
}

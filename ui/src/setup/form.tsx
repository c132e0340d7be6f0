// The form for one experiment: parameters, run options and the Run button.

import { useEffect, useRef } from "preact/hooks";
import type { Experiment, Mode } from "../api/types";
import { FixButtons } from "../jobs/fix-buttons";
import { route } from "../state/route";
import {
  check,
  checking,
  errors,
  experiment,
  mode,
  modifiedValues,
  parameters,
  ready,
  set,
  settingErrors,
  settings,
  speed,
  start,
  starting,
} from "../state/run-form";
import { errorSentence } from "../text/sentences";
import { Field, parameterLabel } from "./field";
import { JobButtons } from "./jobs";
import { SPEEDS } from "./speeds";
import { TryFaults } from "./try-faults";

/** The speed option with which the lab picks a speed that makes the run last 10 to 25 seconds. */
const AUTO = ["auto", "automatic"] as const;

export function Form() {
  const of = experiment.value;
  if (!of) return null;
  if (of.broken) return <Broken of={of} />;
  return (
    <form
      class="form"
      aria-label={`Run ${of.title}`}
      noValidate
      onSubmit={(event) => {
        event.preventDefault();
        void start();
      }}
    >
      <div class="form-fields">
        {parameters.value.map((param) => (
          <Field key={`${of.name}/${param.name}`} param={param} />
        ))}
        <More />
      </div>
      <div class="form-run">
        <HowToRun of={of} />
        <RunButton />
        {of.compose && <TryFaults of={of} values={modifiedValues.value} look="act" />}
        {of.failure && (
          <div class="acts">
            <FixButtons of={of} values={modifiedValues.value} />
          </div>
        )}
        {mode.value === "sim" && <JobButtons />}
      </div>
    </form>
  );
}

function HowToRun({ of }: { of: Experiment }) {
  const now = settings.value;
  return (
    <>
      <fieldset class="modes">
        <legend>as</legend>
        <ModeChoice of={of} value="sim" text="simulation" hint="Seeded, in virtual time" />
        <ModeChoice of={of} value="processes" text="processes" hint="Real processes and sockets" />
      </fieldset>
      <div class="seed-and-speed">
        <Setting name="seed" label="seed" value={now.seed} onInput={(v) => set("seed", v)} />
        {mode.value === "sim" && (
          <select
            id="speed"
            aria-label="Speed"
            title="Simulation speed"
            data-testid="speed"
            value={speed.value}
            onChange={(event) => set("speed", event.currentTarget.value)}
          >
            {[AUTO, ...SPEEDS].map(([value, text]) => (
              <option key={value} value={value}>
                {text}
              </option>
            ))}
          </select>
        )}
      </div>
    </>
  );
}

function More() {
  const now = settings.value;
  return (
    <details class="more">
      <summary>More options</summary>
      <div class="field">
        <label for="record">record the run</label>
        <input
          id="record"
          data-testid="record"
          type="checkbox"
          checked={now.record}
          onChange={(event) => set("record", event.currentTarget.checked)}
        />
      </div>
      <Setting
        name="time_limit_s"
        label="time limit, s"
        value={now.time_limit_s}
        onInput={(v) => set("time_limit_s", v)}
      />
      {mode.value === "processes" && (
        <Setting
          name="peers_per_process"
          label="peers per process"
          value={now.peers_per_process}
          onInput={(v) => set("peers_per_process", v)}
        />
      )}
    </details>
  );
}

interface ModeProps {
  of: Experiment;
  value: Mode;
  text: string;
  hint: string;
}

function ModeChoice({ of, value, text, hint }: ModeProps) {
  const possible = of.modes.includes(value);
  return (
    <label class="mode" title={possible ? hint : "This experiment does not support this mode"}>
      <input
        type="radio"
        name="mode"
        data-testid={`mode-${value}`}
        checked={mode.value === value}
        disabled={!possible}
        onChange={() => set("mode", value)}
      />
      {text}
    </label>
  );
}

interface SettingProps {
  name: string;
  label: string;
  value: string;
  onInput: (value: string) => void;
}

function Setting({ name, label, value, onInput }: SettingProps) {
  const own = settingErrors.value[name];
  const messages = errors.value.filter((e) => e.field === name).map(errorSentence);
  const problem = own ? [own, ...messages] : messages;
  return (
    <div class="field">
      <label for={name}>{label}</label>
      <input
        id={name}
        data-testid={name}
        class="short number"
        type="text"
        inputMode="decimal"
        autocomplete="off"
        aria-invalid={problem.length > 0}
        value={value}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      {problem.map((sentence) => (
        <p class="field-error" key={sentence} data-testid={`error-${name}`} role="alert">
          {sentence}
        </p>
      ))}
    </div>
  );
}

/** Returns the labels of the fields that show their own errors, by the fields' names. */
function fieldLabels(): Map<string, string> {
  const labels = new Map(parameters.value.map(({ name }) => [name, parameterLabel(name)]));
  labels.set("seed", "seed").set("time_limit_s", "time limit");
  if (mode.value === "processes") labels.set("peers_per_process", "peers per process");
  return labels;
}

/** Focuses a field, which may be scrolled out of view or folded away. */
function reveal(name: string): void {
  const field = document.getElementById(`param-${name}`) ?? document.getElementById(name);
  field?.closest("details")?.setAttribute("open", "");
  field?.focus();
}

function RunButton() {
  const button = useRef<HTMLButtonElement>(null);
  const name = experiment.value?.name;
  const at = route.value;
  const openRun = at.at === "run" ? at.run : null;
  // Before a run, the button takes a free focus, so that Enter starts it. In a run, Space plays and pauses.
  useEffect(() => {
    if (at.at !== "bench") button.current?.blur();
    else if (document.activeElement === document.body && check.value?.ok) button.current?.focus();
  }, [name, check.value, openRun]);
  const labels = fieldLabels();
  const general = errors.value.filter((e) => e.field === null || !labels.has(e.field));
  const wrong = [...Object.keys(settingErrors.value), ...errors.value.map((e) => e.field)];
  const [wrongField, wrongLabel] = [...labels].find(([field]) => wrong.includes(field)) ?? [];
  return (
    <>
      {check.value?.warnings
        ?.filter((warning) => warning.field === null)
        .map(({ message }, nth) => (
          <p class="field-warning" key={nth} data-testid="warning-form">
            {message}
          </p>
        ))}
      {general.map((error) => (
        <p class="field-error" key={error.message} data-testid="error-form" role="alert">
          {error.field ? `${error.field}: ` : ""}
          {errorSentence(error)}
        </p>
      ))}
      {wrongField && (
        <button
          type="button"
          class="plain lost"
          data-testid="to-error"
          onClick={() => reveal(wrongField)}
        >
          Correct “{wrongLabel}” to run
        </button>
      )}
      <button
        ref={button}
        type="submit"
        class="primary"
        data-testid="run"
        disabled={!ready.value}
        data-checking={checking.value}
      >
        {starting.value ? "Starting…" : "Run"}
      </button>
    </>
  );
}

function Broken({ of }: { of: Experiment }) {
  const { broken } = of;
  if (!broken) return null;
  return (
    <div class="form">
      <p class="field-error" data-testid="broken" role="alert">
        {of.name}.star: {errorSentence({ field: null, ...broken })}
      </p>
      <p class="quiet">Correct the file, then reload this page.</p>
    </div>
  );
}

// The "Branch here" dialog: edits the faults and parameters that a branch applies from the cursor on.

import { useState } from "preact/hooks";
import { branchParameters } from "../api/faults";
import type { Param, Run, Value } from "../api/types";
import { withHostNames } from "../model/hosts";
import type { RunModel } from "../model/run";
import { asNumber, parameterLabel } from "../setup/field";
import { SPEEDS } from "../setup/speeds";
import { cursor } from "../state/cursor";
import { busy, changeBranch, dropBranch, startBranch } from "../state/faults";
import { openModel } from "../state/open-run";
import { usePolled } from "../state/polled";
import { session, showDialog } from "../state/session";
import { describeFault } from "../text/faults";
import { exact, span } from "../text/format";
import { Dialog } from "./dialog";

const RETRY_MS = 2000;

export function BranchDialog() {
  const of = openModel.value;
  const at = cursor.value;
  return (
    <Dialog
      open={session.value.dialog.value === "branch" && of !== null && at !== null}
      close={dropBranch}
      title={at ? `Branch at ${span(at.t)}` : "Branch"}
      testid="branch"
    >
      {of && <Branch of={of} />}
    </Dialog>
  );
}

function Branch({ of }: { of: RunModel }) {
  const [speed, setSpeed] = useState("1");
  const [refused, setRefused] = useState<string | null>(null);
  const at = cursor.value;
  const { faults, values } = session.value.branchDraft.value;
  const begin = async (event: Event) => {
    event.preventDefault();
    setRefused(await startBranch(speed));
  };
  return (
    <form class="branch" noValidate onSubmit={(event) => void begin(event)}>
      <p class="quiet">
        The branch replays this run up to event {exact(at?.n ?? 0)}, then continues independently.
        This run is not changed.
      </p>
      <h3>Faults at the branch point</h3>
      {faults.length === 0 ? (
        <p class="quiet">
          None yet. To add one, choose Add faults and select a peer or a link. A branch without
          changes has the same digest as this run.
        </p>
      ) : (
        <ul class="pairs" data-testid="branch-faults">
          {faults.map((fault, i) => (
            <li key={i}>
              <span>{withHostNames(of, describeFault(fault, of.size))}</span>
              <button
                type="button"
                class="plain"
                aria-label={`Remove: ${withHostNames(of, describeFault(fault, of.size))}`}
                onClick={() => changeBranch({ faults: faults.filter((_, j) => j !== i) })}
              >
                Remove
              </button>
            </li>
          ))}
        </ul>
      )}
      <Parameters run={of.run} values={values} />
      <label class="field">
        speed after the branch point
        <select
          data-testid="branch-speed"
          value={speed}
          onChange={(event) => setSpeed(event.currentTarget.value)}
        >
          {SPEEDS.map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </label>
      {refused && (
        <p class="field-error" role="alert" data-testid="branch-error">
          {refused}
        </p>
      )}
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={dropBranch}>
          Discard
        </button>
        <button
          type="button"
          class="plain"
          data-testid="branch-add"
          onClick={() => showDialog(null)}
        >
          Add faults
        </button>
        <button type="submit" class="primary" data-testid="branch-start" disabled={busy.value}>
          {busy.value ? "Branching…" : "Branch"}
        </button>
      </div>
    </form>
  );
}

function Parameters({ run, values }: { run: Run; values: Record<string, Value> }) {
  const params =
    usePolled(
      run.id,
      () => branchParameters(run.id),
      RETRY_MS,
      () => true,
    ).value ?? [];
  if (params.length === 0) return null;
  const change = (name: string, value: Value, was: Value) => {
    const { [name]: _, ...others } = values;
    changeBranch({ values: value === was ? others : { ...others, [name]: value } });
  };
  return (
    <details class="more" open={Object.keys(values).length > 0}>
      <summary>Change parameters</summary>
      {params.map((param) => {
        const was = run.values?.[param.name] ?? param.default;
        const now = values[param.name] ?? was;
        return (
          <div class={`field ${now === was ? "" : "typed"}`} key={param.name}>
            <label for={`branch-${param.name}`} title={param.help ?? undefined}>
              {parameterLabel(param.name)}
            </label>
            <ParameterInput
              param={param}
              value={now}
              change={(value) => change(param.name, value, was)}
            />
          </div>
        );
      })}
    </details>
  );
}

interface InputProps {
  param: Param;
  value: Value;
  change: (value: Value) => void;
}

function ParameterInput({ param, value, change }: InputProps) {
  const name = `branch-${param.name}`;
  const common = { id: name, "data-testid": name };
  if (param.kind === "flag")
    return (
      <input
        type="checkbox"
        {...common}
        checked={value === true}
        onChange={(event) => change(event.currentTarget.checked)}
      />
    );
  if (param.kind === "choice")
    return (
      <select
        {...common}
        value={String(value)}
        onChange={(event) => change(event.currentTarget.value)}
      >
        {(param.choices ?? []).map((choice) => (
          <option key={choice}>{choice}</option>
        ))}
      </select>
    );
  const numeric = param.kind === "count" || param.kind === "number";
  return (
    <input
      type="text"
      class="short code"
      autocomplete="off"
      {...common}
      value={String(value)}
      onInput={(event) =>
        change(numeric ? asNumber(event.currentTarget.value) : event.currentTarget.value)
      }
    />
  );
}

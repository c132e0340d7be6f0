// The "Explore seeds" and "Sweep" dialogs, which run the form's experiment many times.

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { JobRequest } from "../api/jobs";
import type { Value } from "../api/types";
import { Dialog } from "../frame/dialog";
import { startJob } from "../jobs/start";
import {
  experiment,
  isModified,
  mode,
  modifiedValues,
  parameters,
  ready,
  settings,
  values,
} from "../state/run-form";
import { parseDuration } from "../text/faults";
import { plural } from "../text/format";
import { parameterLabel } from "./field";
import { listedPoints, seedRange } from "./ranges";

type Job = "explore" | "sweep";

const open = signal<Job | null>(null);

export function JobButtons() {
  const button = (job: Job, text: string, title: string) => (
    <button
      type="button"
      class="plain"
      data-testid={`${job}-open`}
      title={title}
      disabled={!ready.value}
      onClick={() => {
        open.value = job;
      }}
    >
      {text}
    </button>
  );
  return (
    <div class="job-buttons">
      {button("explore", "Explore seeds…", "Search for failing seeds")}
      {button("sweep", "Sweep…", "Vary one parameter over several values")}
    </div>
  );
}

export function JobDialogs() {
  const close = () => {
    open.value = null;
  };
  const of = experiment.value;
  const title = of?.title || of?.name || "";
  return (
    <>
      <Dialog
        open={open.value === "explore" && of !== null}
        close={close}
        title={`Explore seeds: ${title}`}
        testid="explore-dialog"
      >
        <Explore close={close} />
      </Dialog>
      <Dialog
        open={open.value === "sweep" && of !== null}
        close={close}
        title={`Sweep a parameter: ${title}`}
        testid="sweep-dialog"
      >
        <SweepForm close={close} />
      </Dialog>
    </>
  );
}

interface FieldProps {
  name: string;
  label: string;
  value: string;
  set: (value: string) => void;
  problem: string | null;
  placeholder?: string;
}

function TextField({ name, label, value, set, problem, placeholder }: FieldProps) {
  return (
    <label class="field">
      {label}
      <input
        type="text"
        class="code"
        autocomplete="off"
        spellcheck={false}
        data-testid={name}
        aria-invalid={problem !== null}
        placeholder={placeholder}
        value={value}
        onInput={(event) => set(event.currentTarget.value)}
      />
    </label>
  );
}

function JobError({ why }: { why: string | null }) {
  if (!why) return null;
  return (
    <p class="field-error" role="alert" data-testid="job-error">
      {why}
    </p>
  );
}

/** Starts a job on the form's experiment, with the form's time limit and changed values. */
async function begin(
  kind: Job,
  options: Omit<JobRequest, "experiment">,
  refuse: (why: string) => void,
): Promise<void> {
  const job = await startJob(
    kind,
    {
      ...options,
      experiment: experiment.peek()?.name ?? "",
      values: { ...modifiedValues.peek(), ...options.values },
      time_limit_s: Number(settings.peek().time_limit_s) || null,
    },
    refuse,
  );
  if (job) open.value = null;
}

function Explore({ close }: { close: () => void }) {
  const [seeds, setSeeds] = useState("");
  const [budget, setBudget] = useState("");
  /** The form's values that the user keeps, although the experiment has others for a search. */
  const [kept, setKept] = useState<Record<string, Value>>({});
  const suggested = Object.entries(experiment.value?.explored ?? {}).filter(
    ([name, tried]) => !isModified(name) && String(tried) !== String(values.value[name]),
  );
  const toggle = (name: string) => {
    const { [name]: was, ...others } = kept;
    setKept(was === undefined ? { ...others, [name]: values.value[name] ?? "" } : others);
  };
  const [refused, setRefused] = useState<string | null>(null);
  const range = seeds.trim() ? seedRange(seeds) : { seeds: null, count: null };
  const seconds = budget.trim() ? (parseDuration(budget) ?? 0) : null;
  const budgetProblem =
    seconds === null || seconds > 0 ? null : "time budget: expected a duration, such as 30s or 5m";
  const submit = async (event: Event) => {
    event.preventDefault();
    if ("problem" in range) return setRefused(range.problem);
    if (budgetProblem) return setRefused(budgetProblem);
    const options = { values: kept, seeds: range.seeds, time_budget_s: seconds };
    await begin("explore", options, setRefused);
  };
  return (
    <form noValidate onSubmit={(event) => void submit(event)}>
      <p class="quiet">
        Searches as <code>rumormill explore</code> does, with the parameters in the form. The first
        run that fails or violates a property is shrunk and saved, and you can open it.
      </p>
      {suggested.length > 0 && (
        <fieldset class="search-values" data-testid="search-values">
          <legend>
            The experiment has its own values for a search. Untick one to keep the form's.
          </legend>
          {suggested.map(([name, tried]) => (
            <label key={name}>
              <input
                type="checkbox"
                data-testid={`search-value-${name}`}
                checked={!(name in kept)}
                onChange={() => toggle(name)}
              />
              <span>
                {parameterLabel(name)} <strong>{tried.join(", ")}</strong>{" "}
                <span class="quiet">instead of {String(values.value[name])}</span>
              </span>
            </label>
          ))}
        </fieldset>
      )}
      <TextField
        name="explore-seeds"
        placeholder="automatic, or such as 1..100"
        label="seeds"
        value={seeds}
        set={setSeeds}
        problem={"problem" in range ? range.problem : null}
      />
      <TextField
        name="explore-budget"
        label="time budget"
        placeholder="none, or such as 5m"
        value={budget}
        set={setBudget}
        problem={budgetProblem}
      />
      <JobError why={refused} />
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="primary" data-testid="explore-start">
          {"problem" in range || !range.count
            ? "Explore"
            : `Explore ${plural(range.count, "seed")}`}
        </button>
      </div>
    </form>
  );
}

function SweepForm({ close }: { close: () => void }) {
  const params = parameters.value;
  const [name, setName] = useState(params[0]?.name ?? "");
  const [points, setPoints] = useState("10, 20, 50, 100");
  const [seeds, setSeeds] = useState("1..5");
  const [refused, setRefused] = useState<string | null>(null);
  const param = params.find((p) => p.name === name);
  const range = seedRange(seeds);
  const list = param ? listedPoints(param, points) : { problem: "parameter: choose one" };
  const problem = "problem" in list ? list.problem : "problem" in range ? range.problem : null;
  const submit = async (event: Event) => {
    event.preventDefault();
    if ("problem" in list || "problem" in range) return setRefused(problem);
    const options = { parameter: name, points: list.points, seeds: range.seeds, as: mode.value };
    await begin("sweep", { values: {}, ...options }, setRefused);
  };
  const runs = "problem" in list || "problem" in range ? null : list.points.length * range.count;
  return (
    <form noValidate onSubmit={(event) => void submit(event)}>
      <p class="quiet">
        Runs the experiment once for each value and seed, and plots each metric with its spread
        across seeds.
      </p>
      <label class="field">
        parameter
        <select
          data-testid="sweep-parameter"
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
        >
          {params.map((p) => (
            <option key={p.name} value={p.name}>
              {parameterLabel(p.name)}
            </option>
          ))}
        </select>
      </label>
      <TextField
        name="sweep-points"
        label="values"
        value={points}
        set={setPoints}
        problem={"problem" in list ? list.problem : null}
      />
      <TextField
        name="sweep-seeds"
        label="seeds"
        value={seeds}
        set={setSeeds}
        problem={"problem" in range ? range.problem : null}
      />
      <JobError why={refused ?? null} />
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="primary" data-testid="sweep-start">
          {runs === null ? "Sweep" : `Start ${plural(runs, "run")}`}
        </button>
      </div>
    </form>
  );
}

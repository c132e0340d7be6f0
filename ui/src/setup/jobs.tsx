// The "Explore seeds" and "Sweep" dialogs, which run the form's experiment many times.

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { analysis } from "../api/analysis";
import { LabError } from "../api/client";
import { Dialog } from "../frame/dialog";
import { go } from "../state/route";
import { experiment, isModified, mode, ready, settings, values } from "../state/run-form";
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
}

function TextField({ name, label, value, set, problem }: FieldProps) {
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

const sentence = (error: unknown) => (error instanceof LabError ? error.sentence : String(error));

function Explore({ close }: { close: () => void }) {
  const [seeds, setSeeds] = useState("1..100");
  const [limit, setLimit] = useState(settings.peek().time_limit_s);
  const [declined, setDeclined] = useState<Record<string, boolean>>({});
  const suggested = Object.entries(experiment.value?.explore ?? {}).filter(
    ([name, value]) => !isModified(name) && String(value) !== String(values.value[name]),
  );
  const [refused, setRefused] = useState<string | null>(null);
  const range = seedRange(seeds);
  const submit = async (event: Event) => {
    event.preventDefault();
    if ("problem" in range) return setRefused(range.problem);
    const seconds = Number(limit);
    if (limit.trim() && !(seconds > 0))
      return setRefused("time limit: enter a positive number of seconds, or leave it empty");
    const accepted = suggested.filter(([name]) => !declined[name]);
    try {
      const job = await analysis.explore({
        ...{
          experiment: experiment.value?.name ?? "",
          values: { ...values.value, ...Object.fromEntries(accepted) },
          seeds: range.seeds,
        },
        ...(limit.trim() ? { time_limit_s: seconds } : {}),
      });
      close();
      go({ at: "explore", job });
    } catch (error) {
      setRefused(sentence(error));
    }
  };
  return (
    <form noValidate onSubmit={(event) => void submit(event)}>
      <p class="quiet">
        Simulates the experiment once per seed with the parameters in the form. The first run that
        fails or violates a property is shrunk and saved, and you can open it at the failure.
      </p>
      {suggested.length > 0 && (
        <fieldset class="search-values" data-testid="search-values">
          <legend>
            The experiment has its own values for a search. Untick one to keep the form's.
          </legend>
          {suggested.map(([name, value]) => (
            <label key={name}>
              <input
                type="checkbox"
                data-testid={`search-value-${name}`}
                checked={!declined[name]}
                onChange={() => setDeclined({ ...declined, [name]: !declined[name] })}
              />
              <span>
                {parameterLabel(name)} <strong>{String(value)}</strong>{" "}
                <span class="quiet">instead of {String(values.value[name])}</span>
              </span>
            </label>
          ))}
        </fieldset>
      )}
      <TextField
        name="explore-seeds"
        label="seeds"
        value={seeds}
        set={setSeeds}
        problem={"problem" in range ? range.problem : null}
      />
      <TextField
        name="explore-limit"
        label="time limit per run, seconds"
        value={limit}
        set={setLimit}
        problem={null}
      />
      <JobError why={refused} />
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="primary" data-testid="explore-start">
          {"problem" in range ? "Explore" : `Explore ${plural(range.count, "seed")}`}
        </button>
      </div>
    </form>
  );
}

function SweepForm({ close }: { close: () => void }) {
  const params = experiment.value?.parameters ?? [];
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
    try {
      const job = await analysis.sweep({
        ...{ experiment: experiment.value?.name ?? "", values: values.value, parameter: name },
        ...{ points: list.points, seeds: range.seeds, as: mode.value },
      });
      close();
      go({ at: "sweep", job });
    } catch (error) {
      setRefused(sentence(error));
    }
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

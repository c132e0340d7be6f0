// State of the run form: the entered values, their validation, and starting the run.

import { batch, computed, effect, signal } from "@preact/signals";
import { LabError, lab } from "../api/client";
import type { Check, Experiment, FieldError, Mode, Run, RunRequest, Value } from "../api/types";
import { experiments, loadRuns } from "./gallery";
import { go, route, runRoute } from "./route";

const CHECK_AFTER_MS = 150;

/** The run options other than parameters. Text is stored as typed. */
export interface Settings {
  mode: Mode;
  seed: string;
  /** Simulation speed, or null for the experiment's default. */
  speed: string | null;
  record: boolean;
  time_limit_s: string;
  peers_per_process: string;
}

const INITIAL: Settings = {
  mode: "sim",
  seed: "1",
  speed: null,
  record: true,
  time_limit_s: "",
  peers_per_process: "",
};

/** The name of the experiment whose form is open. */
export const chosen = signal<string | null>(null);
export const settings = signal<Settings>(INITIAL);
/** The entered values by experiment and parameter. A missing entry means the default. */
const typed = signal<Record<string, Record<string, Value>>>({});
export const check = signal<Check | null>(null);
export const checking = signal(false);
export const starting = signal(false);
/** The error, if the lab refused to start the run. */
export const refusal = signal<LabError | null>(null);

export const experiment = computed<Experiment | null>(
  () => experiments.value?.find((e) => e.name === chosen.value) ?? null,
);

/** The value of every parameter, including defaults. */
export const values = computed<Record<string, Value>>(() => {
  const of = experiment.value;
  if (!of) return {};
  const entered = typed.value[of.name] ?? {};
  return Object.fromEntries(of.parameters.map((p) => [p.name, entered[p.name] ?? p.default]));
});

/** The effective mode: the selected one if the experiment supports it. */
export const mode = computed<Mode>(() => {
  const modes = experiment.value?.modes ?? [];
  const wanted = settings.value.mode;
  return modes.length === 0 || modes.includes(wanted) ? wanted : (modes[0] ?? wanted);
});

/** The simulation speed. A saved failure runs at full speed by default. */
export const speed = computed(() => settings.value.speed ?? defaultSpeed(experiment.value));

function defaultSpeed(of: Experiment | null): string {
  return of?.seed == null ? "auto" : "max";
}

/** Validation errors of the settings, by field. */
export const settingErrors = computed<Record<string, string>>(() => {
  const { seed, time_limit_s, peers_per_process } = settings.value;
  const errors: Record<string, string> = {};
  if (!/^\d{1,16}$/.test(seed.trim()) || !Number.isSafeInteger(Number(seed)))
    errors["seed"] = "The seed must be an integer from 0 to 9,007,199,254,740,991.";
  if (time_limit_s.trim() && !(Number(time_limit_s) > 0))
    errors["time_limit_s"] = "The time limit must be a positive number of seconds, or empty.";
  if (peers_per_process.trim() && !/^[1-9]\d{0,4}$/.test(peers_per_process.trim()))
    errors["peers_per_process"] =
      "Peers per process must be an integer from 1 to 99,999, or empty.";
  return errors;
});

/** All form errors, from validation and from a refused start. */
export const errors = computed<FieldError[]>(() => {
  const list = (check.value?.errors ?? []).map((e) => ({ ...e, field: fieldOf(e.field) }));
  const no = refusal.value;
  return no
    ? [
        ...list,
        { field: fieldOf(no.field), message: no.sentence, line: no.line, column: no.column },
      ]
    : list;
});

/** Maps the lab's name for a field, which may contain hyphens, to the form's name. */
function fieldOf(name: string | null): string | null {
  const plain = name?.replaceAll("-", "_") ?? null;
  return plain === "time_limit" ? "time_limit_s" : plain;
}

export const ready = computed(
  () =>
    experiment.value !== null &&
    experiment.value.broken === null &&
    !starting.value &&
    check.value?.ok === true &&
    Object.keys(settingErrors.value).length === 0,
);

/** Opens the form of an experiment. */
export function choose(name: string): void {
  go({ at: "bench", experiment: name });
}

export function setValue(name: string, value: Value): void {
  const of = experiment.peek();
  if (!of) return;
  const entered = { ...typed.peek()[of.name], [name]: value };
  batch(() => {
    typed.value = { ...typed.peek(), [of.name]: entered };
    refusal.value = null;
  });
}

export function set<K extends keyof Settings>(key: K, value: Settings[K]): void {
  batch(() => {
    settings.value = { ...settings.peek(), [key]: value };
    refusal.value = null;
  });
}

export function isModified(name: string): boolean {
  const entered = typed.value[chosen.value ?? ""]?.[name];
  return (
    entered !== undefined &&
    entered !== experiment.value?.parameters.find((p) => p.name === name)?.default
  );
}

export function reset(name: string): void {
  const of = chosen.peek() ?? "";
  const { [name]: _, ...rest } = typed.peek()[of] ?? {};
  typed.value = { ...typed.peek(), [of]: rest };
}

/** Returns whether a run's values can be copied to a form. */
export function canAdopt(run: Run): boolean {
  const of = experiments.value?.find((e) => e.name === run.experiment);
  return of != null && of.broken === null;
}

/** Fills the form with the values that a run or an exploration was started with. */
export function adopt(run: Pick<Run, "experiment" | "values" | "mode" | "seed">): void {
  const of = experiments.peek()?.find((e) => e.name === run.experiment);
  if (!of) return;
  const known = Object.entries(run.values ?? {}).filter(([name]) =>
    of.parameters.some((p) => p.name === name),
  );
  batch(() => {
    chosen.value = of.name;
    typed.value = { ...typed.peek(), [of.name]: Object.fromEntries(known) };
    const requested: Mode = run.mode === "processes" ? "processes" : "sim";
    settings.value = { ...settings.peek(), mode: requested, seed: String(run.seed ?? 1) };
    refusal.value = null;
  });
}

function order(of: Experiment): RunRequest {
  const { seed, record, time_limit_s, peers_per_process } = settings.peek();
  const as = mode.peek();
  return {
    experiment: of.name,
    values: values.peek(),
    as,
    seed: Number(seed),
    speed: as === "sim" ? speed.peek() : "1",
    record,
    ...(time_limit_s.trim() ? { time_limit_s: Number(time_limit_s) } : {}),
    ...(as === "processes" && peers_per_process.trim()
      ? { peers_per_process: Number(peers_per_process) }
      : {}),
  };
}

/** Starts the run and opens it. */
export async function start(): Promise<void> {
  const of = experiment.peek();
  if (of && ready.peek()) await submit(order(of));
}

/** Runs an experiment with its default values. On failure, its form shows the error. */
export async function startWithDefaults(of: Experiment): Promise<void> {
  if (starting.peek()) return;
  const as = of.modes.includes("sim") ? "sim" : "processes";
  const speed = as === "sim" ? defaultSpeed(of) : "1";
  const defaults = Object.fromEntries(of.parameters.map((p) => [p.name, p.default]));
  const requested = { experiment: of.name, values: defaults, seed: of.seed ?? 1, record: true };
  if (!of.broken) await submit({ ...requested, as, speed });
  if (of.broken || refusal.peek()) choose(of.name);
}

async function submit(requested: RunRequest): Promise<void> {
  starting.value = true;
  refusal.value = null;
  try {
    const run = await lab.start(requested);
    go(runRoute(run));
    void loadRuns();
  } catch (error) {
    refusal.value = error instanceof LabError ? error : new LabError(0, String(error));
  } finally {
    starting.value = false;
  }
}

/** The experiment whose seed was last copied to the form. */
let seeded: string | undefined;

/** Copies an experiment's seed to the form, because a saved failure needs it to reproduce. */
function adoptSeed(of: Experiment | undefined): void {
  if (!of || of.name === seeded) return;
  seeded = of.name;
  if (of.seed != null) set("seed", String(of.seed));
}

function followRoute(): void {
  const at = route.value;
  const all = experiments.value;
  if (at.at === "bench" && at.experiment) {
    chosen.value = at.experiment;
    adoptSeed(all?.find((e) => e.name === at.experiment));
  }
}

/** Validates the form's values with the lab shortly after each change. */
export function followDraft(): void {
  effect(followRoute);
  let stop: AbortController | undefined;
  let last = "";
  effect(() => {
    const of = experiment.value;
    const body = { experiment: of?.name ?? "", values: values.value, as: mode.value };
    const text = JSON.stringify(body);
    if (!of || of.broken || text === last) return;
    const fresh = !last.startsWith(`{"experiment":${JSON.stringify(of.name)},`);
    last = text;
    stop?.abort();
    const controller = new AbortController();
    stop = controller;
    batch(() => {
      checking.value = true;
      if (fresh) check.value = null;
    });
    setTimeout(() => void validate(body, controller.signal), fresh ? 0 : CHECK_AFTER_MS);
  });
}

async function validate(body: Parameters<typeof lab.check>[0], signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  let answer: Check;
  try {
    answer = await lab.check(body, signal);
  } catch (error) {
    if (signal.aborted) return;
    answer = { ok: false, errors: [asFieldError(error)], totals: {} };
  }
  if (signal.aborted) return;
  batch(() => {
    check.value = answer;
    checking.value = false;
  });
}

function asFieldError(error: unknown): FieldError {
  if (!(error instanceof LabError)) return { field: null, message: String(error) };
  return { field: error.field, message: error.sentence, line: error.line, column: error.column };
}

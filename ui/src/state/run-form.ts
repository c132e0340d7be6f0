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

/** What the user has entered for one experiment. */
interface Draft {
  /** The parameters' values. A missing entry means the default. */
  typed: Record<string, Value>;
  settings: Partial<Settings>;
  /** The error, if the lab has refused to start a run with these entries. */
  refusal: LabError | null;
}

const EMPTY: Draft = { typed: {}, settings: {}, refusal: null };

/** The name of the experiment whose form is open. */
export const chosen = signal<string | null>(null);
const drafts = signal<ReadonlyMap<string | null, Draft>>(new Map());
const draft = computed(() => drafts.value.get(chosen.value) ?? EMPTY);
export const check = signal<Check | null>(null);
export const checking = signal(false);
export const starting = signal(false);

export const experiment = computed<Experiment | null>(
  () => experiments.value?.find((e) => e.name === chosen.value) ?? null,
);

/** The parameters that the user can change. */
export const parameters = computed(
  () => experiment.value?.parameters.filter((param) => !param.is_fixed) ?? [],
);

/** The run options. A saved failure brings its own seed, which it needs in order to reproduce. */
export const settings = computed<Settings>(() => ({
  ...INITIAL,
  seed: String(experiment.value?.seed ?? 1),
  ...draft.value.settings,
}));

/** The value of every parameter, including defaults. */
export const values = computed<Record<string, Value>>(() =>
  Object.fromEntries(parameters.value.map((p) => [p.name, draft.value.typed[p.name] ?? p.default])),
);

/** The values that differ from their defaults: what the command line would get with `--set`. */
export const modifiedValues = computed<Record<string, Value>>(() =>
  Object.fromEntries(Object.entries(values.value).filter(([name]) => isModified(name))),
);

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
  const isShown = mode.value === "processes";
  if (isShown && peers_per_process.trim() && !/^[1-9]\d{0,4}$/.test(peers_per_process.trim()))
    errors["peers_per_process"] =
      "Peers per process must be an integer from 1 to 99,999, or empty.";
  return errors;
});

/** All form errors, from validation and from a refused start. */
export const errors = computed<FieldError[]>(() => {
  const list = (check.value?.errors ?? []).map((e) => ({ ...e, field: fieldOf(e.field) }));
  const { refusal } = draft.value;
  // A refusal of values that the check has found wrong would only repeat its error.
  if (!refusal || list.length > 0) return list;
  return [{ ...asFieldError(refusal), field: fieldOf(refusal.field) }];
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

/** Changes the draft of an experiment. A change also ends its refusal. */
function update(name: string | null, change: Partial<Draft>): void {
  const before = drafts.peek().get(name) ?? EMPTY;
  drafts.value = new Map(drafts.peek()).set(name, { ...before, refusal: null, ...change });
}

export function setValue(name: string, value: Value): void {
  update(chosen.peek(), { typed: { ...draft.peek().typed, [name]: value } });
}

export function set<K extends keyof Settings>(key: K, value: Settings[K]): void {
  update(chosen.peek(), { settings: { ...draft.peek().settings, [key]: value } });
}

export function isModified(name: string): boolean {
  return values.value[name] !== parameters.value.find((p) => p.name === name)?.default;
}

export function reset(name: string): void {
  const { [name]: _, ...typed } = draft.peek().typed;
  update(chosen.peek(), { typed });
}

/** Returns whether a run's values can be copied to a form. */
export function canAdopt(run: Run): boolean {
  const of = experiments.value?.find((e) => e.name === run.experiment);
  return of != null && of.broken === null;
}

/** Fills the form with the values that a run was started with. */
export function adopt(run: Run): void {
  const mode: Mode = run.mode === "processes" ? "processes" : "sim";
  batch(() => {
    chosen.value = run.experiment;
    const settings = { ...draft.peek().settings, mode, seed: String(run.seed ?? 1) };
    update(run.experiment, { typed: run.values ?? {}, settings });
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
  const requested = { experiment: of.name, values: {}, seed: of.seed ?? 1, record: true };
  if (of.broken || !(await submit({ ...requested, as, speed }))) choose(of.name);
}

/** Starts a run and opens it. Returns whether it has started. */
async function submit(requested: RunRequest): Promise<boolean> {
  starting.value = true;
  update(requested.experiment, {});
  try {
    go(runRoute(await lab.start(requested)));
    void loadRuns();
    return true;
  } catch (error) {
    const refusal = error instanceof LabError ? error : new LabError(0, String(error));
    update(requested.experiment, { refusal });
    return false;
  } finally {
    starting.value = false;
  }
}

function followRoute(): void {
  const at = route.value;
  if (at.at === "bench" && at.experiment) chosen.value = at.experiment;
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

// The list of live and recorded runs, with controls to open, compare and delete them.

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { lab, sentenceOf } from "../api/client";
import type { Run } from "../api/types";
import { RUNS_MAX } from "../compare/run-styles";
import { isMaelstrom } from "../model/maelstrom";
import { labError, loadRuns, runs } from "../state/gallery";
import { closeRun } from "../state/open-run";
import { go, route, runRoute } from "../state/route";
import { exact, formatDateTime, span } from "../text/format";
import { describeSize, stateLabel } from "../text/sentences";
import { JobList } from "./job-list";

/** The runs selected for comparison, in order of selection. */
export const chosen = signal<string[]>([]);

/** Selects or deselects a run. Past the limit, the earliest selection is dropped. */
export function choose(id: string, on: boolean): void {
  const others = chosen.peek().filter((one) => one !== id);
  chosen.value = on ? [...others, id].slice(-RUNS_MAX) : others;
}

/** Number of rows shown initially, and added by "Show more". */
const PAGE = 60;

export function Runs() {
  const all = runs.value;
  const [shown, setShown] = useState(PAGE);
  const [refused, setRefused] = useState<string | null>(null);
  if (all === null) return <p class="panel-note">{labError.value ?? "Loading runs…"}</p>;
  if (all.length === 0)
    return (
      <div class="runs">
        <JobList />
        <p class="panel-note">No runs yet. Choose an experiment and press Run.</p>
      </div>
    );
  return (
    <div class="runs">
      {refused && (
        <p class="field-error" role="alert">
          {refused}
        </p>
      )}
      <JobList />
      <CompareBar />
      <ul class="gallery" aria-label="Runs" data-testid="runs">
        {all.slice(0, shown).map((run) => (
          <li key={run.id}>
            <Row run={run} refused={setRefused} />
          </li>
        ))}
      </ul>
      {all.length > shown && (
        <button type="button" class="plain" onClick={() => setShown(shown + PAGE)}>
          Show more ({exact(all.length - shown)})
        </button>
      )}
    </div>
  );
}

function CompareBar() {
  const many = chosen.value.length;
  if (many === 0) return null;
  return (
    <div class="comparing">
      <span class="quiet">{many === 1 ? "Select another to compare" : `${many} selected`}</span>
      <button
        type="button"
        class="plain"
        onClick={() => {
          chosen.value = [];
        }}
      >
        Clear
      </button>
      <button
        type="button"
        class="act"
        data-testid="compare"
        disabled={many < 2}
        onClick={() => go({ at: "compare", runs: chosen.peek() })}
      >
        Compare
      </button>
    </div>
  );
}

function Row({ run, refused }: { run: Run; refused: (why: string | null) => void }) {
  const [confirming, setConfirming] = useState(false);
  const here = route.value.at === "run" && route.value.run === run.id;
  const remove = async () => {
    if (!confirming) return setConfirming(true);
    try {
      await lab.remove(run.id);
      refused(null);
      choose(run.id, false);
      if (here) {
        closeRun();
        go({ at: "bench", experiment: null });
      }
    } catch (error) {
      refused(sentenceOf(error));
    }
    await loadRuns();
  };
  return (
    <div class="run-row">
      <input
        type="checkbox"
        class="pick"
        data-testid={`pick-${run.id}`}
        aria-label={`Compare run ${run.id}`}
        title="Select for comparison"
        checked={chosen.value.includes(run.id)}
        onChange={(event) => choose(run.id, event.currentTarget.checked)}
      />
      <button
        type="button"
        class="entry"
        data-testid={`run-${run.id}`}
        aria-current={here}
        title={run.folder ?? "Not recorded"}
        onClick={() => go(runRoute(run.id))}
      >
        <span class="entry-title">
          <i class={`dot ${stateLabel(run)}`} /> {run.title || run.experiment || run.name}
          {run.parent && <span class="quiet"> · branch</span>}
        </span>
        <span class="quiet number">
          {run.mode === "sim" && run.seed != null ? `seed ${run.seed} · ` : ""}
          {isMaelstrom(run) ? "" : `${describeSize(run)} · `}
          {run.state === "ended" ? span(run.virtual_seconds) : run.state} ·{" "}
          {formatDateTime(run.started)}
        </span>
      </button>
      {run.state === "ended" && (
        <button
          type="button"
          class={`plain remove ${confirming ? "sure" : ""}`}
          aria-label={confirming ? `Permanently delete run ${run.id}` : `Delete run ${run.id}`}
          title={confirming ? "Also deletes the run's folder" : "Delete"}
          onBlur={() => setConfirming(false)}
          onClick={() => void remove()}
        >
          {confirming ? "Delete" : "×"}
        </button>
      )}
    </div>
  );
}

// The header: title and progress of the open run, and the page-wide buttons.

import { lab, sentenceOf } from "../api/client";
import { isMaelstrom } from "../model/maelstrom";
import type { RunModel } from "../model/run";
import { inPast } from "../state/cursor";
import { labError, loadRuns } from "../state/gallery";
import { connectionState, openModel, runError, watchRun } from "../state/open-run";
import { theme, toggleTheme } from "../state/preferences";
import { runEnd } from "../state/timeline";
import mark from "../style/mark.svg";
import { isNetwork } from "../systems/chart-network/status";
import { clock, exact, span } from "../text/format";
import { runTitle, stateLabel } from "../text/sentences";
import { helpOpen } from "./help";
import { showError, showToast } from "./toast";

export function Header() {
  const of = openModel.value;
  return (
    <header class="header">
      <a class="brand" href="#/" aria-label="Rumormill">
        <img src={mark} alt="" width="22" height="22" />
        <span>Rumormill</span>
      </a>
      {of && <Title of={of} />}
      {!of && labError.value && (
        <span class="lost" role="alert">
          {labError.value}
        </span>
      )}
      <span class="grow" />
      {of && <Progress of={of} />}
      <button
        type="button"
        class="icon"
        aria-label="Copy a link to this view"
        title="Copy a link to this view"
        data-testid="copy-address"
        onClick={() => void copyAddress()}
      >
        <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
          <path d="M6.5 9.5 9.5 6.5M7.5 4.5 9 3a2.8 2.8 0 0 1 4 4l-1.5 1.5M8.5 11.5 7 13a2.8 2.8 0 0 1-4-4l1.5-1.5" />
        </svg>
      </button>
      <button
        type="button"
        class="icon"
        aria-label={theme.value === "dark" ? "Use the light theme" : "Use the dark theme"}
        title="Switch theme"
        onClick={toggleTheme}
      >
        ◐
      </button>
      <button
        type="button"
        class="icon"
        aria-label="Help"
        title="Help (?)"
        onClick={() => {
          helpOpen.value = true;
        }}
      >
        ?
      </button>
    </header>
  );
}

/** Copies the URL, which encodes the run, view, selection and cursor time. */
async function copyAddress(): Promise<void> {
  try {
    await navigator.clipboard.writeText(location.href);
    showToast("Link copied.");
  } catch {
    showError("The browser blocked clipboard access. Copy the URL from the address bar.");
  }
}

function Title({ of }: { of: RunModel }) {
  watchRun();
  return (
    <div class="run-title">
      <strong>{of.run.title || of.run.experiment || of.run.name}</strong>
      <span class="quiet number">
        {isMaelstrom(of.run) ? `seed ${of.run.seed}` : runTitle(of.run)}
      </span>
    </div>
  );
}

function Progress({ of }: { of: RunModel }) {
  watchRun();
  const run = of.present;
  const word = stateLabel(run);
  return (
    <div class="run-progress">
      {connectionState.value === "lost" && (
        <span class="lost" role="alert">
          The lab is not responding; reconnecting
        </span>
      )}
      <span class={`state ${word}`} data-testid="run-state" data-state={run.state}>
        <i class={`dot ${word}`} />
        {word}
      </span>
      {word === "violated" && <span class="quiet">ran for</span>}
      <span
        class="number"
        data-testid="run-time"
        title={`${run.wall_seconds.toFixed(3)} s of wall time`}
      >
        {run.state === "ended" ? span(run.virtual_seconds) : clock(runEnd.value)}
      </span>
      {!isNetwork(run) && !isMaelstrom(run) && (
        <span class="number" data-testid="run-done">
          {exact(of.done)}/{exact(of.size)} done{inPast.value ? " at cursor" : ""}
        </span>
      )}
      {run.state !== "ended" && <Stop id={run.id} />}
    </div>
  );
}

function Stop({ id }: { id: string }) {
  const stop = async () => {
    try {
      await lab.stop(id);
    } catch (error) {
      runError.value = sentenceOf(error);
    }
    await loadRuns();
  };
  return (
    <button type="button" class="stop" data-testid="stop" onClick={() => void stop()}>
      Stop
    </button>
  );
}

// Playback controls: play, step back and forward, speed and live.

import { lab, sentenceOf } from "../api/client";
import type { Run } from "../api/types";
import { showError } from "../frame/toast";
import { cursor, goLive, inPast, playing, step } from "../state/cursor";
import { openModel, refreshRun, watchRun } from "../state/open-run";
import { timeline } from "../state/timeline";
import { playSpeed, setPlaySpeed, togglePlay } from "./playback";
import { SPEEDS } from "./speeds";

export function Transport() {
  watchRun();
  const of = openModel.value;
  if (!of) return null;
  const ended = of.present.state === "ended";
  const moves = cursor.value !== null && timeline.value?.recorded !== false;
  const isAdvancing = playing.value || (!inPast.value && !ended);
  const verb = isAdvancing ? "Pause" : inPast.value ? "Play" : "Play from the start";
  return (
    <fieldset class="transport" aria-label="Playback" disabled={!moves}>
      <div class="transport-row">
        <Button
          name="step-back"
          label="Step back one event"
          keys="←"
          path="M12 3 5 8l7 5ZM3.5 3v10"
          press={() => step(-1)}
        />
        <Button
          name="play"
          label={verb}
          keys="Space"
          path={isAdvancing ? "M4.5 3v10M11.5 3v10" : "M4 2.5 13 8l-9 5.5Z"}
          press={togglePlay}
        />
        <Button
          name="step-forward"
          label="Step forward one event"
          keys="→"
          path="M4 3l7 5-7 5ZM12.5 3v10"
          press={() => step(1)}
        />
        <button
          type="button"
          class={`live ${ended ? "" : "going"}`}
          data-testid="live"
          aria-pressed={!inPast.value}
          title={ended ? "Go to the end (End)" : "Follow the run (End)"}
          onClick={goLive}
        >
          <i class="live-dot" />
          {ended ? "End" : "Live"}
        </button>
      </div>
      <div class="transport-speed">
        <span class="quiet">speed</span>
        {!ended && !inPast.value && of.present.speed ? (
          <RunSpeed run={of.present} />
        ) : (
          <select
            data-testid="play-speed"
            aria-label="Playback speed"
            title="Playback speed, in seconds of run time per second (− and +)"
            value={String(playSpeed.value)}
            onChange={(event) => setPlaySpeed(Number(event.currentTarget.value))}
          >
            {SPEEDS.map((speed) => (
              <option key={speed} value={String(speed)}>
                {speed}×
              </option>
            ))}
          </select>
        )}
      </div>
    </fieldset>
  );
}

/** The control for the speed of a live simulation, as opposed to the playback speed. */
function RunSpeed({ run }: { run: Run }) {
  const now = run.speed ?? "1";
  const factors = new Set([...SPEEDS, ...(now === "max" ? [] : [Number(now)])]);
  const change = (speed: string) =>
    lab
      .setSpeed(run.id, speed)
      .then(refreshRun)
      .catch((error: unknown) => showError(sentenceOf(error)));
  return (
    <select
      data-testid="run-speed"
      aria-label="Simulation speed"
      title="Simulation speed, in seconds of run time per second"
      value={now}
      onChange={(event) => void change(event.currentTarget.value)}
    >
      {[...factors]
        .sort((a, b) => a - b)
        .map((speed) => (
          <option key={speed} value={String(speed)}>
            {speed}×
          </option>
        ))}
      <option value="max">fastest</option>
    </select>
  );
}

interface ButtonProps {
  name: string;
  label: string;
  keys: string;
  path: string;
  press: () => void;
}

function Button({ name, label, keys, path, press }: ButtonProps) {
  return (
    <button
      type="button"
      class="transport-button"
      data-testid={name}
      aria-label={label}
      title={`${label} (${keys})`}
      onClick={press}
    >
      <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
        <path d={path} />
      </svg>
    </button>
  );
}

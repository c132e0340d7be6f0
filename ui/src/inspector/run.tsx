// Inspector panel for the whole run: its parameters and results.

import type { Run } from "../api/types";
import type { RunModel } from "../model/run";
import { parameterLabel } from "../setup/field";
import { watchRun } from "../state/open-run";
import { leftFolded, leftTab } from "../state/preferences";
import { adopt, canAdopt } from "../state/run-form";
import { isNetwork } from "../systems/chart-network/status";
import { formatParameter } from "../text/faults";
import { exact, formatDateTime, span } from "../text/format";
import { Faults, Parent, Violations } from "./run-plan";

export function RunPanel({ model }: { model: RunModel }) {
  watchRun();
  const run = model.present;
  const given = Object.keys(run.values ?? {}).length > 0 ? run.values : run.parameters;
  const parameters = Object.entries(given ?? {});
  return (
    <div data-testid="run-panel">
      <p class="quiet">Select a peer in the graph or a table to inspect it.</p>
      <Parent run={run} />
      <Violations run={run} />
      {run.error && (
        <p class="field-error" data-testid="run-error">
          {run.error}
        </p>
      )}
      <dl class="facts">
        <dt>experiment</dt>
        <dd>{run.experiment || run.title}</dd>
        <dt>mode</dt>
        <dd>{run.mode}</dd>
        <dt>peers</dt>
        <dd class="number">{exact(run.peers)}</dd>
        {run.seed != null && !isNetwork(run) && (
          <>
            <dt>seed</dt>
            <dd class="number">{String(run.seed)}</dd>
          </>
        )}
        <dt>started</dt>
        <dd class="number">{formatDateTime(run.started)}</dd>
        <dt>run time</dt>
        <dd class="number" title={`${span(run.wall_seconds)} of wall time`}>
          {span(run.virtual_seconds)}
        </dd>
        <dt title="Starts, deliveries, timers and requests. Each adds several events to the trace.">
          {run.mode === "sim" || run.mode === "processes" ? "handler calls" : "events"}
        </dt>
        <dd class="number" data-testid="handler-calls">
          {exact(run.events)}
        </dd>
        {run.digest && (
          <>
            <dt>digest</dt>
            <dd class="code wrap">{run.digest}</dd>
          </>
        )}
        {run.pids.length > 0 && (
          <>
            <dt>processes</dt>
            <dd class="number wrap">
              {run.pids.slice(0, 40).join(" ")}
              {run.pids.length > 40 ? " …" : ""}
            </dd>
          </>
        )}
        <dt>folder</dt>
        <dd class="code wrap">{run.folder ?? "not recorded"}</dd>
      </dl>
      {!isNetwork(run) && <Faults run={run} now={model.now} />}
      {parameters.length > 0 && (
        <>
          <h3>
            {isNetwork(run) ? "Network" : "Parameters"}
            {canAdopt(run) && (
              <button
                type="button"
                class="plain"
                title="Copy these parameters to the form"
                onClick={() => reuseParameters(run)}
              >
                Reuse
              </button>
            )}
          </h3>
          <dl class="facts">
            {parameters.map(([name, value]) => (
              <Parameter key={name} name={name} value={value} />
            ))}
          </dl>
        </>
      )}
    </div>
  );
}

/** Copies the run's parameters to the form and shows the form. */
function reuseParameters(run: Run): void {
  adopt(run);
  leftTab.value = "experiments";
  leftFolded.value = false;
}

function Parameter({ name, value }: { name: string; value: unknown }) {
  return (
    <>
      <dt>{parameterLabel(name)}</dt>
      <dd class="code wrap">
        {typeof value === "string" && /^https?:\/\//.test(value) ? (
          <a href={value} target="_blank" rel="noreferrer" data-testid={`link-${name}`}>
            {value}
          </a>
        ) : (
          formatParameter(value)
        )}
      </dd>
    </>
  );
}

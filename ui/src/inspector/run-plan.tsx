// Inspector sections for a run's parent, violations and fault plan.

import type { Timed } from "../api/faults";
import { secondsOf } from "../api/faults";
import type { Run } from "../api/types";
import { withHostNames } from "../model/hosts";
import { partitionAt } from "../model/partition";
import { cursor, seek, seekEvent } from "../state/cursor";
import { faultMode, planFaults } from "../state/faults";
import { openModel, watchRun } from "../state/open-run";
import { format, runRoute, updateRoute } from "../state/route";
import { showDialog } from "../state/session";
import { describeFault } from "../text/faults";
import { exact, span } from "../text/format";
import { Heal } from "./fault-controls";

/** Maximum number of faults listed. The rest appear only on the timeline. */
const SHOWN = 40;

export function Parent({ run }: { run: Run }) {
  const { parent } = run;
  if (!parent) return null;
  const compare = format({ at: "compare", runs: [parent.run, run.id] });
  return (
    <p class="parent" data-testid="parent" data-run={parent.run} data-at={parent.at_s}>
      Branched from <a href={format(runRoute(parent.run, { t: parent.at_s }))}>{parent.run}</a> at{" "}
      <span class="number">{span(parent.at_s)}</span>.{" "}
      <a href={compare} data-testid="compare-parent">
        Compare
      </a>
    </p>
  );
}

export function Violations({ run }: { run: Run }) {
  watchRun();
  const violations = run.violations ?? [];
  if (violations.length === 0) return null;
  return (
    <section data-testid="violations">
      <h3>Violations</h3>
      <ul class="violations">
        {violations.map((of) => (
          <li key={of.property}>
            <button
              type="button"
              class="violation"
              onClick={() => {
                if (of.event) {
                  seekEvent(of.event);
                  updateRoute({ event: of.event });
                } else seek(of.at_s);
              }}
            >
              {of.property} <span class="number">at {span(of.at_s)}</span>
            </button>
            <p>{withHostNames(openModel.value, of.text)}</p>
          </li>
        ))}
      </ul>
    </section>
  );
}

type Row = Timed & { hand: boolean };

const isRequest = ({ fault }: Timed) => typeof fault === "object" && "request" in fault;

export function Faults({ run, now }: { run: Run; now: number }) {
  watchRun();
  const faults = planFaults(run);
  const first = faults.length - (run.by_hand ?? 0);
  const all = faults
    .map((timed, i) => ({ ...timed, hand: i >= first }))
    .sort((a, b) => secondsOf(a.at) - secondsOf(b.at));
  const requests = all.filter(isRequest);
  const rows = all.filter((row) => !isRequest(row) && row.fault !== "wait");
  const can = faultMode.value.can;
  return (
    <section data-testid="plan" data-count={faults.length}>
      <h3>
        Faults
        {(all.length > 0 || run.folder) && (
          <button
            type="button"
            class="plain"
            data-testid="save-open-dialog"
            title="Save a file that reproduces this run"
            onClick={() => showDialog("save")}
          >
            Save as experiment…
          </button>
        )}
      </h3>
      {partitionAt(run.plan, now) && (
        <p>
          The network is partitioned.
          <Heal />
        </p>
      )}
      {rows.length === 0 ? (
        <p class="quiet">
          None. {can === "inject" && "Select a peer or a link to inject one."}
          {can === "branch" &&
            run.folder !== null &&
            "Move the cursor back and select a peer to inject one in a branch."}
        </p>
      ) : (
        <TimedList rows={rows} size={run.peers} testid="faults" />
      )}
      {can === "branch" && (
        <button
          type="button"
          class="act"
          data-testid="branch-here"
          title="Start a new run that replays this one up to the cursor"
          onClick={() => showDialog("branch")}
        >
          Branch at {span(cursor.value?.t ?? 0)}…
        </button>
      )}
      {requests.length > 0 && (
        <>
          <h3>Requests</h3>
          <TimedList rows={requests} size={run.peers} testid="plan-requests" />
        </>
      )}
    </section>
  );
}

function TimedList({ rows, size, testid }: { rows: readonly Row[]; size: number; testid: string }) {
  return (
    <ul class="timed" data-testid={testid}>
      {rows.slice(0, SHOWN).map(({ at, fault, hand }, i) => (
        <li key={i} class={hand ? "by-hand" : ""}>
          <button type="button" class="row-button number" onClick={() => seek(secondsOf(at))}>
            {span(secondsOf(at))}
          </button>
          <span>
            {withHostNames(openModel.value, describeFault(fault, size))}
            {hand && <span class="quiet"> · manual</span>}
          </span>
        </li>
      ))}
      {rows.length > SHOWN && <li class="quiet">and {exact(rows.length - SHOWN)} more</li>}
    </ul>
  );
}

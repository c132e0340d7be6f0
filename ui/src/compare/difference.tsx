// Shows where two runs first diverge: the preceding events, then each run's next event.

import type { Comparison } from "../api/analysis";
import type { LogLine, Run } from "../api/types";
import { describe } from "../log/format";
import { withNames } from "../model/hosts";
import { format, runRoute } from "../state/route";
import { exact, formatLogTime, plural } from "../text/format";
import { runLetter } from "./run-styles";

const ALIGNED = {
  "event by event":
    "Both runs are simulations, so they are compared event by event, in time order.",
  "peer by peer":
    "Real processes have no global event order, so events are compared one peer at a time, ignoring timestamps.",
};

type Hosts = Comparison["hosts"];

export function eventSummary(of: LogLine, hosts: Hosts = {}): string {
  const nameOf = (peer: number) => hosts[peer] ?? `peer ${peer}`;
  const where = of.peer === 0 ? "network" : nameOf(of.peer);
  const text = describe(of, nameOf);
  const named = of.kind === "fault" ? withNames(text, (peer) => hosts[peer]) : text;
  return `${where} ${of.kind} ${named}`.replaceAll(/\s+/g, " ").trim();
}

/** Whether all runs had ended when they were compared. The list of runs cannot tell: it may be older or newer. */
export function isFinal(comparison: Comparison): boolean {
  return comparison.runs.every((run) => run.state === "ended");
}

interface SideProps {
  of: LogLine | null;
  run: Run;
  letter: string;
  hosts: Hosts;
}

function Side({ of, run, letter, hosts }: SideProps) {
  if (!of)
    return (
      <li>
        <strong>{letter}</strong> has no more events
        {run.state === "ended" ? ": the run ended" : " yet"}.
      </li>
    );
  const eventRoute = runRoute(run.id, {
    view: "spacetime",
    event: of.id,
    t: of.t,
    peer: of.peer || null,
  });
  return (
    <li data-side={letter} data-event={of.id}>
      <strong>{letter}</strong> <span class="number">{formatLogTime(of.t)}</span>{" "}
      {eventSummary(of, hosts)} <a href={format(eventRoute)}>Show in space-time</a>
    </li>
  );
}

export function FirstDifference({ of }: { of: Comparison }) {
  const { difference, runs, hosts } = of;
  const [left, right] = runs;
  if (!left || !right) return null;
  return (
    <section data-testid="difference" data-same={difference?.same ?? ""}>
      <h2>First divergence</h2>
      {difference ? (
        <>
          <p class="quiet">{ALIGNED[difference.aligned]}</p>
          <p>
            {plural(difference.same, "event")} {difference.same === 1 ? "is" : "are"} identical
            {difference.n === null ? "" : `; the runs diverge at event ${exact(difference.n)}`}.
          </p>
          {difference.before.length > 0 && (
            <ol class="difference-before quiet" aria-label="Events before the divergence">
              {difference.before.map((line) => (
                <li key={line.id}>
                  <span class="number">{formatLogTime(line.t)}</span> {eventSummary(line, hosts)}
                </li>
              ))}
            </ol>
          )}
          <ul class="difference-sides">
            <Side of={difference.left} run={left} letter={runLetter(0)} hosts={hosts} />
            <Side of={difference.right} run={right} letter={runLetter(1)} hosts={hosts} />
          </ul>
        </>
      ) : (
        <p data-testid="no-difference">
          A and B are identical {isFinal(of) ? "from the first event to the last" : "so far"}.
        </p>
      )}
      {runs.length > 2 && <p class="quiet">Only the first two runs are compared event by event.</p>}
    </section>
  );
}

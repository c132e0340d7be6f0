// The top of the landing page: an introduction, a demo bug search, and the ways in.

import { Fragment } from "preact";
import type { Experiment } from "../api/types";
import { isStartingJob } from "../jobs/start";
import { experiments } from "../state/gallery";
import { WAYS_IN } from "../ways-in";
import { BUG, canFindBug, findBug } from "./find-bug";
import { TryFaults } from "./try-faults";

export function Welcome() {
  const composeFiles = experiments.value?.filter((of) => of.compose) ?? [];
  return (
    <div class="welcome" data-testid="welcome">
      <section>
        <h1>Find bugs in distributed systems</h1>
        <p class="lead">
          Rumormill runs your servers or your protocol under simulated crashes, partitions and
          message loss. It shrinks the run that fails, and shows the cause step by step.
        </p>
        {composeFiles.map((of) => (
          <ComposeFile key={of.name} of={of} />
        ))}
        {canFindBug.value && <FindBug look={composeFiles.length > 0 ? "act" : "primary"} />}
      </section>
      <section>
        <h2>Test your own system</h2>
        <dl class="facts" data-testid="ways-in">
          {WAYS_IN.map(({ subject, command }) => (
            <Fragment key={subject}>
              <dt>{subject}</dt>
              <dd class="code">{command}</dd>
            </Fragment>
          ))}
        </dl>
      </section>
    </div>
  );
}

function ComposeFile({ of }: { of: Experiment }) {
  return (
    <p class="welcome-action">
      <span class="quiet">
        See what each fault does to the services of <span class="code">{of.title}</span>.
      </span>
      <TryFaults of={of} look="primary" />
    </p>
  );
}

function FindBug({ look }: { look: "primary" | "act" }) {
  return (
    <p class="welcome-action">
      <span class="quiet">
        Try it on a Raft with the injected bug <span class="code">{BUG}</span>.
      </span>
      <button
        type="button"
        class={look}
        data-testid="find-a-bug"
        disabled={isStartingJob.value}
        onClick={() => void findBug()}
      >
        Find a bug in Raft
      </button>
    </p>
  );
}

// The top of the landing page: an introduction, a demo bug search, and how to write a protocol.

import { useState } from "preact/hooks";
import { LabError } from "../api/client";
import { exploreAndOpen } from "../explore/view";
import { showError } from "../frame/toast";
import { experiments } from "../state/gallery";

const EXPERIMENT = "raft";
const BUG = "always-truncates";

export function Welcome() {
  return (
    <div class="welcome" data-testid="welcome">
      <section>
        <h1>Find bugs in distributed protocols</h1>
        <p>
          Rumormill simulates a protocol under crashes, partitions and message loss, shrinks the run
          that breaks it, and shows the cause step by step.
        </p>
        <FindBug />
      </section>
      <section>
        <h2>Test your own protocol</h2>
        <dl class="facts">
          <dt>Rust</dt>
          <dd class="code">rumormill new gossip</dd>
          <dt>Python</dt>
          <dd class="code">rumormill new gossip --python</dd>
          <dt>Maelstrom node</dt>
          <dd class="code">rumormill maelstrom test -w echo --bin ./node</dd>
        </dl>
      </section>
    </div>
  );
}

function FindBug() {
  const [isStarting, setStarting] = useState(false);
  // Check the parameters too, because a user's own experiment may have the same name.
  const raft = experiments.value?.find((of) => of.name === EXPERIMENT);
  if (!raft?.parameters.some((of) => of.name === "bug" && of.choices?.includes(BUG))) return null;
  const start = async () => {
    setStarting(true);
    try {
      await exploreAndOpen({ experiment: EXPERIMENT, values: { bug: BUG }, seeds: [1, 40] });
    } catch (error) {
      showError(error instanceof LabError ? error.sentence : String(error));
      setStarting(false);
    }
  };
  return (
    <p class="welcome-action">
      <button
        type="button"
        class="primary"
        data-testid="find-a-bug"
        disabled={isStarting}
        onClick={() => void start()}
      >
        Find a bug in Raft
      </button>
      <span class="quiet">
        Injects the bug <span class="code">{BUG}</span> and searches for a failure.
      </span>
    </p>
  );
}

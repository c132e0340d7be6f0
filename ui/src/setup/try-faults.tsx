// The button that starts the search of a Compose file, whose result is a table of faults.

import { useState } from "preact/hooks";
import { analysis } from "../api/analysis";
import { LabError } from "../api/client";
import type { Experiment, Value } from "../api/types";
import { showError } from "../frame/toast";
import { go } from "../state/route";

/** Only a few, because the table appears when the search has ended. */
const SEEDS: [number, number] = [1, 3];

interface Props {
  of: Experiment;
  values?: Record<string, Value>;
  look: "primary" | "act";
}

export function TryFaults({ of, values, look }: Props) {
  const [isStarting, setStarting] = useState(false);
  const start = async () => {
    setStarting(true);
    try {
      // After a replay, the form has that row's fault.
      const all = { ...values, table: true, fault: "" };
      const job = await analysis.explore({ experiment: of.name, values: all, seeds: SEEDS });
      go({ at: "explore", job });
    } catch (error) {
      showError(error instanceof LabError ? error.sentence : String(error));
    } finally {
      setStarting(false);
    }
  };
  return (
    <button
      type="button"
      class={look}
      data-testid="try-faults"
      disabled={isStarting}
      onClick={() => void start()}
    >
      {isStarting ? "Starting the services…" : "Try each fault"}
    </button>
  );
}

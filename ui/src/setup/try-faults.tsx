// The button that starts the search of a Compose file, which begins with a table of faults.

import type { Experiment, Value } from "../api/types";
import { startJob } from "../jobs/start";

interface Props {
  of: Experiment;
  values?: Record<string, Value>;
  look: "primary" | "act";
}

export function TryFaults({ of, values = {}, look }: Props) {
  // After a replay, the form has that row's fault.
  const { fault: _fault, table: _table, ...others } = values;
  return (
    <button
      type="button"
      class={look}
      data-testid="try-faults"
      onClick={() => void startJob("explore", { experiment: of.name, values: others })}
    >
      Try each fault
    </button>
  );
}

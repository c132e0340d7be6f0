// The timeline strip at the bottom. All views show the run at its cursor.

import { openModel, watchRun } from "../state/open-run";
import { CursorSummary } from "./cursor-summary";
import { Scrubber } from "./scrubber";
import { Transport } from "./transport";

export function Strip() {
  const of = openModel.value;
  if (!of) return null;
  watchRun();
  return (
    <section class="strip" aria-label="Timeline">
      <Transport />
      <div class="strip-course">
        <CursorSummary of={of} />
        <Scrubber of={of} />
      </div>
    </section>
  );
}

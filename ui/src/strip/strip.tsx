// The timeline strip at the bottom. All views show the run at its cursor.

import { bench, watchRun } from "../state/bench";
import { Band } from "./band";
import { Scrubber } from "./scrubber";
import { Transport } from "./transport";

export function Strip() {
  const of = bench.value;
  if (!of) return null;
  watchRun();
  return (
    <section class="strip" aria-label="Timeline">
      <Transport />
      <div class="strip-course">
        <Band of={of} />
        <Scrubber of={of} />
      </div>
    </section>
  );
}

// Keeps a run's plan up to date, because manual faults are added to it while the run is in progress.

import { lab } from "../api/client";
import type { RunModel } from "../model/run";

/** Delay before reloading the plan, so that a burst of faults causes one request. */
const READ_AFTER_MS = 300;

/** Reloads the plan after every fault, until the returned function is called. */
export function followPlan(model: RunModel): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const read = async () => {
    const run = await lab.run(model.run.id).catch(() => null);
    if (run && JSON.stringify(run.plan) !== JSON.stringify(model.run.plan))
      model.run.plan = run.plan;
  };
  const unlisten = model.listen((_, message) => {
    const isFault = message.type === "frame" && message.log?.some((line) => line.kind === "fault");
    if (!isFault || model.run.state === "ended") return;
    clearTimeout(timer);
    timer = setTimeout(() => void read(), READ_AFTER_MS);
  });
  return () => {
    unlisten();
    clearTimeout(timer);
  };
}

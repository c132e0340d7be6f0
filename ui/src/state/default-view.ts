// When a run opens, loads its experiment into the form and picks a view, unless the URL or the user has chosen one. A
// run with a violation opens in the failure view, and any other run in its protocol's default view.

import { effect, untracked } from "@preact/signals";
import type { RunModel } from "../model/run";
import { experiments } from "./gallery";
import { openModel, watchRun } from "./open-run";
import { leftTab } from "./preferences";
import { route, updateRoute, VIEWS, type View } from "./route";
import { adopt, canAdopt, chosen } from "./run-form";

function defaultView(of: RunModel): View | undefined {
  if (of.present.violations?.length) return "failure";
  return VIEWS.find((view) => view === of.published.view);
}

export function followOpenedRun(): void {
  // Fill the form only once per run, so that reloading the gallery does not overwrite the user's edits.
  let adopted: string | undefined;
  effect(() => {
    const run = openModel.value?.run;
    if (!run) adopted = undefined;
    if (!run || !experiments.value || run.id === adopted) return;
    untracked(() => {
      adopted = canAdopt(run) ? run.id : undefined;
      if (adopted) adopt(run);
      else chosen.value = null;
    });
  });

  effect(() => {
    const at = route.value;
    if (at.at === "bench" && at.experiment) leftTab.value = "experiments";
  });

  /** The automatically selected view. Null once the user chooses another. */
  let automatic: { of: RunModel; view: View } | null = null;
  effect(() => {
    watchRun();
    const [at, of] = [route.value, openModel.value];
    if (at.at !== "run" || of?.run.id !== at.run) return;
    if (at.automatic) automatic = { of, view: at.view };
    if (automatic?.of !== of || automatic.view !== at.view) {
      automatic = null;
      return;
    }
    automatic.view = defaultView(of) ?? at.view;
    if (at.automatic || automatic.view !== at.view) updateRoute({ view: automatic.view });
  });
}

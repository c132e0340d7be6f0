// The centre panel: the views of the open run, or the selected experiment.

import type { ComponentType } from "preact";
import { CompareView } from "../compare/view";
import { FailureView } from "../failure/view";
import { GraphView } from "../graph/view";
import { HostsView } from "../hosts/view";
import { JobView } from "../jobs/view";
import { LogView } from "../log/view";
import { MetricsView } from "../metrics/view";
import type { RunModel } from "../model/run";
import { About } from "../setup/about";
import { Gallery } from "../setup/gallery";
import { SpacetimeView } from "../spacetime/view";
import { labError } from "../state/gallery";
import { openModel, runError, watchRun } from "../state/open-run";
import { route, updateRoute, VIEWS, type View } from "../state/route";
import { timeline } from "../state/timeline";
import { isOffered } from "../state/views";
import { StatesView } from "../states/view";
import { networkProblem } from "../systems/chart-network/status";
import { ReplicasView } from "../systems/replicas/view";
import { StoreView } from "../systems/store/view";
import { TrackerView } from "../systems/tracker/view";
import { TargetsView } from "../targets/view";
import { percent } from "../text/format";
import { outcomeSentence } from "../text/sentences";

const TITLES: Record<View, string> = {
  graph: "Graph",
  spacetime: "Space-time",
  states: "States",
  metrics: "Metrics",
  targets: "Targets",
  log: "Log",
  replicas: "Replicas",
  failure: "Failure",
  hosts: "Hosts",
};

const VIEW_OF: Record<View, ComponentType<{ model: RunModel }>> = {
  graph: GraphView,
  spacetime: SpacetimeView,
  states: StatesView,
  metrics: MetricsView,
  targets: TargetsView,
  log: LogView,
  replicas: ReplicasView,
  failure: FailureView,
  hosts: HostsView,
};

export function Centre() {
  const at = route.value;
  if (at.at === "bench")
    return <main class="centre">{at.experiment === null ? <Gallery /> : <About />}</main>;
  if (at.at !== "run")
    return (
      <main class="centre">
        <section class="view">
          {at.at === "compare" && <CompareView runs={at.runs} />}
          {at.at === "job" && <JobView key={at.job} kind={at.kind} name={at.job} />}
          {at.at === "store" && <StoreView key={at.address} address={at.address} />}
          {at.at === "tracker" && <TrackerView key={at.address} address={at.address} />}
        </section>
      </main>
    );
  const of = openModel.value;
  const problem = runError.value ?? labError.value;
  return (
    <main class="centre">
      <div class="views" role="tablist" aria-label="Views">
        <Tabs of={of} at={at.view} />
        {of && <Outcome of={of} />}
      </div>
      {problem && (
        <p class="notice" role="alert" data-testid="run-notice">
          {problem}
        </p>
      )}
      {of ? (
        <section class="view" aria-label={TITLES[at.view]}>
          <OpenView of={of} view={at.view} />
        </section>
      ) : (
        !problem && <p class="empty">Opening the run…</p>
      )}
    </main>
  );
}

function Tabs({ of, at }: { of: RunModel | null; at: View }) {
  watchRun();
  const views = VIEWS.filter((view) => view === at || isOffered(view, of));
  return views.map((view) => (
    <button
      type="button"
      role="tab"
      class="tab"
      key={view}
      data-testid={`view-${view}`}
      aria-selected={at === view}
      title={`${TITLES[view]} (${VIEWS.indexOf(view) + 1})`}
      onClick={() => updateRoute({ view })}
    >
      {TITLES[view]}
    </button>
  ));
}

function OpenView({ of, view }: { of: RunModel; view: View }) {
  const Shown = VIEW_OF[view];
  return <Shown model={of} />;
}

function Outcome({ of }: { of: RunModel }) {
  watchRun();
  if (of.loading !== null)
    return (
      <p class="outcome" role="status">
        Reading the recording: {percent(of.loading)}
      </p>
    );
  if (of.present.state !== "ended") {
    const problem = networkProblem(of);
    return problem ? (
      <p class="outcome failed" role="status" data-testid="network-trouble" title={problem}>
        {problem}
      </p>
    ) : null;
  }
  return (
    <p
      class={`outcome ${of.present.outcome ?? ""}`}
      data-testid="run-outcome"
      data-outcome={of.present.outcome ?? ""}
      role="status"
    >
      {outcomeSentence(of.present, timeline.value?.down ?? 0)}
    </p>
  );
}

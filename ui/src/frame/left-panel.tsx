// The left panel: experiments, runs and services.

import { Form } from "../setup/form";
import { ExperimentMenu } from "../setup/gallery";
import { Runs } from "../setup/runs";
import { runs } from "../state/gallery";
import { leftFolded, leftTab } from "../state/preferences";
import { route } from "../state/route";
import { Services } from "../systems/services/list";
import { PanelToggle } from "./panel-toggle";

/** Whether the gallery takes the full width: the Experiments tab is open and nothing is selected. */
export function isGalleryAlone(): boolean {
  const at = route.value;
  return at.at === "bench" && at.experiment === null && leftTab.value === "experiments";
}

export function LeftPanel() {
  if (isGalleryAlone()) return null;
  if (leftFolded.value) return <PanelToggle side="left" />;
  const live = runs.value?.filter((run) => run.live && run.state !== "ended").length ?? 0;
  const many = runs.value?.length ?? 0;
  return (
    <aside class="panel left" aria-label="Experiments, runs and services">
      <div class="panel-head" role="tablist" aria-label="Experiments, runs or services">
        <Tab name="experiments" text="Experiments" />
        <Tab name="runs" text={`Runs${many ? ` ${many}` : ""}`} live={live} />
        <Tab name="services" text="Services" />
        <span class="grow" />
        <PanelToggle side="left" />
      </div>
      {leftTab.value === "experiments" && (
        <>
          <ExperimentMenu />
          <Form />
        </>
      )}
      {leftTab.value === "runs" && <Runs />}
      {leftTab.value === "services" && <Services />}
    </aside>
  );
}

function Tab({
  name,
  text,
  live = 0,
}: {
  name: typeof leftTab.value;
  text: string;
  live?: number;
}) {
  return (
    <button
      type="button"
      role="tab"
      class="tab"
      data-testid={`tab-${name}`}
      aria-selected={leftTab.value === name}
      onClick={() => {
        leftTab.value = name;
      }}
    >
      {text}
      {live > 0 && <i class="dot running" title={`${live} running`} />}
    </button>
  );
}

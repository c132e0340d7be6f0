// The left panel: what to run, and what has been run.

import { JoinButton } from "../network/join";
import { Services } from "../services/list";
import { Form } from "../setup/form";
import { Gallery } from "../setup/gallery";
import { Runs } from "../setup/runs";
import { runs } from "../state/gallery";
import { leftFolded, leftTab } from "../state/preferences";
import { Fold } from "./fold";

export function Left() {
  if (leftFolded.value) return <Fold side="left" />;
  const live = runs.value?.filter((run) => run.live && run.state !== "ended").length ?? 0;
  const many = runs.value?.length ?? 0;
  return (
    <aside class="panel left" aria-label="Experiments, runs and services">
      <div class="panel-head" role="tablist" aria-label="Experiments, runs or services">
        <Tab name="experiments" text="Experiments" />
        <Tab name="runs" text={`Runs${many ? ` ${many}` : ""}`} live={live} />
        <Tab name="services" text="Services" />
        <span class="grow" />
        <Fold side="left" />
      </div>
      {leftTab.value === "experiments" && (
        <>
          <Gallery />
          <JoinButton />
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

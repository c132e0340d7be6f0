// Page layout: setup on the left, views in the centre, inspector on the right, timeline at the bottom.

import { useSignalEffect } from "@preact/signals";
import { BranchDialog } from "./frame/branch";
import { Centre } from "./frame/centre";
import { Header } from "./frame/header";
import { Help } from "./frame/help";
import { isGalleryAlone, LeftPanel } from "./frame/left-panel";
import { SaveDialog } from "./frame/save";
import { Toast } from "./frame/toast";
import { Inspector } from "./inspector/panel";
import { JobDialogs } from "./setup/jobs";
import { busy } from "./state/faults";
import { closeRun, openModel, openRun, watchRun } from "./state/open-run";
import { leftFolded, leftTab, narrow, rightFolded } from "./state/preferences";
import { route } from "./state/route";
import { Strip } from "./strip/strip";
import { JoinDialog } from "./systems/chart-network/join";
import { kindTitle } from "./systems/services/text";
import { stateLabel } from "./text/sentences";
import { Tour } from "./tour/card";

export function App() {
  useSignalEffect(() => {
    const at = route.value;
    if (at.at === "run") void openRun(at.run);
    else closeRun();
    // On a narrow screen, collapse the left panel to reveal the selected view.
    if (narrow.peek()) leftFolded.value = at.at !== "bench";
    // A link to a service also opens the list of services.
    if (at.at === "store" || at.at === "tracker") leftTab.value = "services";
  });
  useSignalEffect(() => {
    watchRun();
    const run = openModel.value?.present;
    const what = run ? `${run.title || run.name} · ${stateLabel(run)} – ` : "";
    const at = route.value;
    const service = "address" in at ? `${kindTitle(at.at)} ${at.address} – ` : "";
    document.title = `${what || service}Rumormill`;
  });
  useSignalEffect(() => {
    // On a narrow screen, the inspector would hide what a fault does.
    if (busy.value && narrow.peek()) rightFolded.value = true;
  });
  const run = openModel.value ? "with-run" : "";
  const left = isGalleryAlone() ? "no-left" : leftFolded.value ? "left-folded" : "";
  const right = rightFolded.value ? "right-folded" : "";
  return (
    <div class={`frame ${run} ${left} ${right}`}>
      <Header />
      <LeftPanel />
      <Centre />
      <Inspector />
      <Strip />
      <Help />
      <BranchDialog />
      <SaveDialog />
      <JobDialogs />
      <JoinDialog />
      <Toast />
      <Tour />
    </div>
  );
}

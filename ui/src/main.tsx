// Entry point of the page.

import { render } from "preact";
import { App } from "./app";
import { ignoreSecondClicks } from "./frame/double-click";
import { installShortcuts } from "./frame/keys";
import { followCursor } from "./state/cursor";
import { followOpenedRun } from "./state/default-view";
import { pollLab } from "./state/gallery";
import { followPreferences } from "./state/preferences";
import { followUrl, hideToken } from "./state/route";
import { followDraft } from "./state/run-form";
import { followTimeline } from "./state/timeline";
import { pollServices } from "./systems/services/state";
import { followTour } from "./tour/state";
import "./style/tokens.css";
import "./style/base.css";
import "./style/frame.css";
import "./style/setup.css";
import "./style/graph.css";
import "./style/protocol.css";
import "./style/tables.css";
import "./style/inspector.css";
import "./style/float.css";
import "./style/spacetime.css";
import "./style/states.css";
import "./systems/replicas/replicas.css";
import "./systems/services/services.css";
import "./systems/store/store.css";
import "./systems/tracker/tracker.css";
import "./style/strip.css";

hideToken();
followPreferences();
followUrl();
followDraft();
pollLab();
followOpenedRun();
pollServices();
followCursor();
followTimeline();
installShortcuts();
ignoreSecondClicks();
followTour();

const page = document.getElementById("page");
if (page) render(<App />, page);

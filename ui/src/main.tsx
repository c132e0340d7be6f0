// Entry point of the page.

import { render } from "preact";
import { App } from "./app";
import { followKeys } from "./frame/keys";
import { followCursor } from "./state/cursor";
import { followDraft } from "./state/draft";
import { followLab } from "./state/gallery";
import { followOpening } from "./state/opening";
import { followPreferences } from "./state/preferences";
import { followAddress, hideToken } from "./state/route";
import { followServices } from "./state/services";
import { followTimeline } from "./state/timeline";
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
import "./style/replicas.css";
import "./style/services.css";
import "./style/store.css";
import "./style/tracker.css";
import "./style/strip.css";

hideToken();
followPreferences();
followAddress();
followDraft();
followLab();
followOpening();
followServices();
followCursor();
followTimeline();
followKeys();
followTour();

const page = document.getElementById("page");
if (page) render(<App />, page);

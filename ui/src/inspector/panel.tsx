// The right panel: the selected event, link or peers, or the run if nothing is selected.

import { PanelToggle } from "../frame/panel-toggle";
import { peerName } from "../model/hosts";
import type { RunModel } from "../model/run";
import { openModel, watchRun } from "../state/open-run";
import { rightFolded } from "../state/preferences";
import { plural } from "../text/format";
import { noPeerSentence } from "../text/sentences";
import { EventPanel } from "./event";
import { GroupPanel } from "./group";
import { LinkPanel } from "./link";
import { MultiPeerPanel } from "./multi-peer";
import { PeerPanel } from "./peer";
import { RunPanel } from "./run";
import { clearSelection, type Selected, selected } from "./selected";

export function Inspector() {
  const of = openModel.value;
  if (!of) return null;
  if (rightFolded.value) return <PanelToggle side="right" />;
  watchRun();
  const what = selected();
  return (
    <aside class="panel right" aria-label="Inspector">
      <div class="panel-head">
        <PanelToggle side="right" />
        <strong class="panel-title" data-testid="inspector-title">
          {titleOf(what, of)}
        </strong>
        <span class="grow" />
        {what.kind !== "run" && (
          <button
            type="button"
            class="plain"
            title="Clear the selection (Esc)"
            onClick={clearSelection}
          >
            Deselect
          </button>
        )}
      </div>
      <div class="panel-body" key={JSON.stringify(what)}>
        <Panel what={what} of={of} />
      </div>
    </aside>
  );
}

function titleOf(what: Selected, of: RunModel): string {
  switch (what.kind) {
    case "event":
      return "Event";
    case "link":
      return `Link ${what.link.map((peer) => of.peers.label(peer)).join(" – ")}`;
    case "peer":
      return of.aggregated && !of.hasPeer(what.peer)
        ? `Group of peer ${what.peer}`
        : peerName(of, what.peer, "Peer");
    case "many":
      return plural(what.peers.length, "peer");
    default:
      return "Run";
  }
}

function Panel({ what, of }: { what: Selected; of: RunModel }) {
  switch (what.kind) {
    case "event":
      return <EventPanel model={of} id={what.event} />;
    case "link":
      return <LinkPanel model={of} link={what.link} />;
    case "many":
      return <MultiPeerPanel model={of} peers={what.peers} />;
    case "peer":
      if (of.hasPeer(what.peer)) return <PeerPanel model={of} id={what.peer} />;
      if (of.aggregated && what.peer <= of.size) return <GroupPanel model={of} peer={what.peer} />;
      return <p class="panel-note">{noPeerSentence(what.peer, of.size)}</p>;
    default:
      return <RunPanel model={of} />;
  }
}

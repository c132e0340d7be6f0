// Links to a host just before it goes down. Only then does it have the unsynced bytes that it is about to lose.

import type { Mark } from "../api/recording";
import { hasHosts, peerName } from "../model/hosts";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { timeline } from "../state/timeline";
import { span } from "../text/format";

const LINKS_MAX = 3;
const NANOSECOND_S = 1e-9;

interface Props {
  model: RunModel;
  /** Chooses the crashes that matter. If it chooses none, the run's last ones are linked. */
  prefers: (crash: Mark) => boolean;
}

export function BeforeCrashes({ model, prefers }: Props) {
  watchRun();
  const marks = timeline.value?.marks ?? [];
  const crashes = marks.filter((mark) => mark.kind === "crash" && mark.t > 0);
  if (!hasHosts(model) || crashes.length === 0) return null;
  const linked = crashes.some(prefers) ? crashes.filter(prefers) : crashes;
  const isPowerCut = (t: number) =>
    marks.some((mark) => mark.kind === "fault" && mark.name === "crash" && mark.t === t);
  return (
    <p class="before-crashes">
      {linked.slice(-LINKS_MAX).map(({ event, peer, t }) => (
        <button
          type="button"
          class="act"
          key={event}
          data-testid="before-crash"
          onClick={() => updateRoute({ view: "hosts", peer, t: t - NANOSECOND_S })}
        >
          Show {peerName(model, peer)} just before{" "}
          {isPowerCut(t) ? "the power cut" : "it goes down"} at {span(t)}
        </button>
      ))}
    </p>
  );
}

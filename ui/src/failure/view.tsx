// The failure view: the lab's explanation of each violation, as in report.html.

import { useEffect } from "preact/hooks";
import { recording } from "../api/recording";
import type { RunModel } from "../model/run";
import { usePolled } from "../state/polled";
import { route, updateRoute } from "../state/route";
import { propertyLabel } from "../text/property-label";
import "../../../crates/trace/src/report/failure.css";

const POLL_INTERVAL_MS = 300;

export function FailureView({ model }: { model: RunModel }) {
  const { id, violations = [] } = model.present;
  const { value, error } = usePolled(
    id,
    () => recording.failure(id),
    POLL_INTERVAL_MS,
    (explained) => explained.length > 0 || model.present.state === "ended",
  );
  const first = value?.[0];
  useEffect(() => {
    const at = route.peek();
    if (first?.event && at.at === "run" && at.event === null) updateRoute({ event: first.event });
  }, [first?.event]);
  if (!value || !first) {
    const text = violations.map((of) => `${propertyLabel(of.property)}: ${of.text}`).join(" ");
    return (
      <p class="empty">{error ? `${text} (${error})` : text || "No property was violated."}</p>
    );
  }
  const select = ({ target }: MouseEvent) => {
    const event = (target as Element).closest("[data-event]")?.getAttribute("data-event");
    if (event) updateRoute({ event });
  };
  return (
    <div class="page-view failure-view" data-testid="failure" data-event={first.event}>
      {/* biome-ignore lint/a11y: the keyboard reaches the same events in the space-time view */}
      <div
        onClick={select}
        // The lab escapes all text in this HTML, and the content security policy forbids inline scripts.
        dangerouslySetInnerHTML={{ __html: value.map((of) => of.html).join("") }}
      />
      {first.peers.length > 0 && (
        <button
          type="button"
          class="act"
          onClick={() => updateRoute({ view: "spacetime", rows: first.peers, event: first.event })}
        >
          Show all messages of these peers
        </button>
      )}
    </div>
  );
}

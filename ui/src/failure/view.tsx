// The failure view: the lab's explanation of each violation, as in report.html.

import { useEffect, useRef } from "preact/hooks";
import { recording } from "../api/recording";
import { BeforeCrashes } from "../hosts/before-crashes";
import type { RunModel } from "../model/run";
import { usePolled } from "../state/polled";
import { route, updateRoute } from "../state/route";
import { followDiagrams } from "./scroll";
import "../../../crates/trace/src/report/failure.css";
import "./view.css";
import "../../../crates/trace/src/report/witness.css";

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
  const stressed = first?.cause ?? first?.event;
  useEffect(() => {
    const at = route.peek();
    if (stressed && at.at === "run" && at.event === null) updateRoute({ event: stressed });
  }, [stressed]);
  const sections = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (sections.current) followDiagrams(sections.current);
  }, [value]);
  const selected = route.value.at === "run" ? route.value.event : null;
  useEffect(() => {
    for (const mark of sections.current?.querySelectorAll("[data-event]") ?? [])
      mark.ariaCurrent = mark.getAttribute("data-event") === selected ? "true" : null;
  }, [selected, value]);
  if (!value || !first) {
    const text = violations.map((of) => `${of.property}: ${of.text}`).join("\n");
    const status = value ? "No property was violated." : "Reading the recording…";
    return <p class="empty failure-text">{error ? `${text} (${error})` : text || status}</p>;
  }
  const select = (click: MouseEvent) => {
    const target = click.target as Element;
    const step = target.closest("a")?.hash;
    if (step) {
      // The URL fragment holds the route, so following this anchor would overwrite it.
      click.preventDefault();
      sections.current?.querySelector(step)?.scrollIntoView({ block: "nearest" });
    }
    const event = target.closest("[data-event]")?.getAttribute("data-event");
    if (event) updateRoute({ event });
  };
  return (
    <div class="page-view failure-view" data-testid="failure" data-event={stressed}>
      <a
        class="plain failure-download"
        href={recording.reportUrl(id)}
        download
        data-testid="download-report"
      >
        Download report
      </a>
      <BeforeCrashes model={model} prefers={(crash) => crash.t === first.turning_point_s} />
      {/* biome-ignore lint/a11y: the keyboard reaches the same events through the steps' links and the space-time view */}
      <div
        ref={sections}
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

// Shows why a peer chose a link, taken from its latest "link to N:" note at or before the cursor.

import { useEffect, useState } from "preact/hooks";
import { recording } from "../api/recording";
import type { RunModel } from "../model/run";
import { cursor, inPast } from "../state/cursor";

const DEBOUNCE_MS = 200;
/** Maximum number of notes searched per link. */
const NOTES_MAX = 500;

export function LinkReason({ model, from, to }: { model: RunModel; from: number; to: number }) {
  const [reason, setReason] = useState<string | null>(null);
  const run = model.run.id;
  const moves = (cursor.value?.speed ?? 0) > 0;
  const t = inPast.value && !moves ? cursor.value?.t : undefined;
  const isKnown = model.run.folder !== null && model.present.state === "ended";
  useEffect(() => {
    if (!isKnown || moves) return;
    const stop = new AbortController();
    const text = `link to ${to}: `;
    const until = t === undefined ? {} : { to: t };
    const wanted = { kind: "note", peer: from, text, limit: NOTES_MAX, ...until };
    const timer = setTimeout(() => {
      recording
        .search(run, wanted, stop.signal)
        .then(({ events }) => setReason(events.at(-1)?.text.slice(text.length) ?? null))
        // Keep the previous data on failure; the page header reports connection errors.
        .catch(() => undefined);
    }, DEBOUNCE_MS);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [run, from, to, isKnown, moves, t]);
  if (reason === null) return null;
  return (
    <p data-testid="link-why" data-from={from} data-to={to}>
      <span class="quiet">reason</span> {reason}
    </p>
  );
}

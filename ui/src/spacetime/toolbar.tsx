// The diagram's toolbar: search, row selection, hiding idle peers, and zoom to fit.

import { useEffect, useRef, useState } from "preact/hooks";
import type { RunModel } from "../model/run";
import { SearchBox } from "../search/box";
import { route, updateRoute } from "../state/route";
import { exact, outOf } from "../text/format";
import { formatPeers, parsePeers, ROWS_MAX } from "./rows";
import type { Scene } from "./scene";
import { hideIdle, rowLimit } from "./settings";

interface Props {
  model: RunModel;
  scene: Scene | null;
  showAll: () => void;
  /** Asks the lab to select and order the rows again for the visible range. */
  reorder: () => void;
}

export function Toolbar({ model, scene, showAll, reorder }: Props) {
  return (
    <div class="spacetime-tools">
      <SearchBox />
      <span class="grow" />
      <Rows model={model} scene={scene} reorder={reorder} />
      <button
        type="button"
        class="plain framed"
        data-testid="fold-quiet"
        aria-pressed={hideIdle.value}
        title="Hide peers with no events in the visible range"
        onClick={() => {
          hideIdle.value = !hideIdle.value;
        }}
      >
        Hide idle
      </button>
      <button
        type="button"
        class="plain framed"
        title="Show the whole run (f)"
        data-testid="spacetime-fit"
        onClick={showAll}
      >
        Fit
      </button>
    </div>
  );
}

function Rows({
  model,
  scene,
  reorder,
}: {
  model: RunModel;
  scene: Scene | null;
  reorder: () => void;
}) {
  const host = useRef<HTMLDetailsElement>(null);
  const chosen = route.value.at === "run" ? route.value.rows : null;
  const shown = scene?.peers.length ?? 0;
  // Keep the user's input even if the rows change meanwhile. It is discarded when the form closes.
  const [draft, setDraft] = useState<string | null>(null);
  useEffect(() => {
    const away = (event: PointerEvent) => {
      if (host.current && !host.current.contains(event.target as Node)) host.current.open = false;
    };
    addEventListener("pointerdown", away);
    return () => removeEventListener("pointerdown", away);
  }, []);
  const close = () => {
    if (host.current) host.current.open = false;
  };
  return (
    <details
      class="popover"
      ref={host}
      onToggle={() => {
        if (!host.current?.open) setDraft(null);
      }}
      onKeyDown={(event) => {
        if (event.key !== "Escape" || !host.current?.open) return;
        close();
        event.stopPropagation();
      }}
    >
      <summary class="plain framed" data-testid="rows-button">
        {outOf(shown, model.run.peers, "peer")}
      </summary>
      <div class="popover-body">
        <RowsForm
          model={model}
          text={draft ?? formatPeers(chosen ?? scene?.peers ?? [])}
          write={setDraft}
          done={(peers) => {
            updateRoute({ rows: peers });
            close();
          }}
        />
        <p class="popover-actions">
          {(scene?.hidden ?? 0) > 0 && rowLimit.value < ROWS_MAX && (
            <button
              type="button"
              class="plain"
              data-testid="more-rows"
              onClick={() => {
                rowLimit.value = Math.min(ROWS_MAX, rowLimit.value * 2);
                updateRoute({ rows: null });
                reorder();
              }}
            >
              Show up to {exact(Math.min(ROWS_MAX, rowLimit.value * 2))} rows
            </button>
          )}
          <button
            type="button"
            class="plain"
            onClick={() => {
              updateRoute({ rows: null });
              reorder();
              close();
            }}
          >
            Reorder for the visible range
          </button>
        </p>
      </div>
    </details>
  );
}

interface FormProps {
  model: RunModel;
  text: string;
  write: (text: string) => void;
  done: (peers: number[] | null) => void;
}

function RowsForm({ model, text, write, done }: FormProps) {
  const [error, setError] = useState<string | null>(null);
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        const peers = parsePeers(text, model.run.peers);
        setError(peers instanceof Error ? peers.message : null);
        if (!(peers instanceof Error)) done(peers);
      }}
    >
      <label>
        Peers to show, from top to bottom
        <input
          type="text"
          data-testid="rows-input"
          value={text}
          placeholder="1-5, 8"
          aria-invalid={error !== null}
          onInput={(event) => write(event.currentTarget.value)}
        />
      </label>
      {error && <p role="alert">{error}</p>}
      <button type="submit" class="primary">
        Apply
      </button>
    </form>
  );
}

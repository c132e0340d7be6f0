// Legend of message kinds and neighbor relations, with colours and counts. A click toggles an entry.

import { useEffect, useState } from "preact/hooks";
import { measuresBytes } from "../model/message-metrics";
import type { RunModel } from "../model/run";
import { kindSlots } from "../state/colors";
import { watchRun } from "../state/open-run";
import { theme } from "../state/preferences";
import { count, plural } from "../text/format";
import { kindColor, relationColor } from "./colors";
import {
  hiddenKinds,
  hiddenRelations,
  toggleKind,
  toggleRelation,
  transportKinds,
} from "./settings";

/** Number of entries that fit on the legend's single line. */
const FEW = 3;

export function Legend({ model }: { model: RunModel }) {
  const [isOpen, setOpen] = useState(false);
  watchRun();
  const dark = theme.value === "dark";
  const slots = kindSlots(model);
  const transport = transportKinds(model.kinds);
  useEffect(() => {
    if (transport.length > 0) hiddenKinds.value = new Set([...hiddenKinds.peek(), ...transport]);
  }, [model, transport.length]);
  if (model.kinds.length === 0 && model.relations.names.length === 0) return null;
  return (
    <div class={isOpen ? "legend open" : "legend"}>
      <div>
        {!model.aggregated && <RelationList model={model} dark={dark} />}
        <ul aria-label="Message kinds">
          {model.kinds.map((name, kind) => {
            const of = model.kindCounts[kind];
            if (!of) return null;
            const hidden = hiddenKinds.value.has(kind);
            const size = measuresBytes(model.present) ? `, ${plural(of.bytes, "byte")}` : "";
            return (
              <li key={name}>
                <button
                  type="button"
                  aria-pressed={!hidden}
                  title={`${plural(of.sent, "message")}${size}. Click to ${hidden ? "show" : "hide"}.`}
                  onClick={() => toggleKind(kind)}
                >
                  <i class="swatch" style={{ background: kindColor(slots[kind] ?? kind, dark) }} />
                  <span class="legend-name">{name || "message"}</span>
                  <span class="number">{count(of.sent)}</span>
                </button>
              </li>
            );
          })}
        </ul>
      </div>
      {model.kinds.length + model.relations.names.length > FEW && (
        <button type="button" class="plain" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          {isOpen ? "Less" : "All"}
        </button>
      )}
    </div>
  );
}

function RelationList({ model, dark }: { model: RunModel; dark: boolean }) {
  // Subscribe explicitly: a component that reads a signal is not re-rendered with its parent.
  watchRun();
  const { names, totals } = model.relations;
  if (names.length === 0) return null;
  return (
    <ul aria-label="Neighbor relations" data-testid="relations">
      {names.map((name, i) => {
        const [peers, links] = totals[i] ?? [0, 0];
        const hidden = hiddenRelations.value.has(i);
        return (
          <li key={name}>
            <button
              type="button"
              aria-pressed={!hidden}
              data-testid={`relation-${name}`}
              data-links={links}
              title={`${plural(links, "link")} from ${plural(peers, "peer")}. Click to ${hidden ? "show" : "hide"}.`}
              onClick={() => toggleRelation(i)}
            >
              <i class="swatch line" style={{ background: relationColor(i, dark) }} />
              <span class="legend-name">{name}</span>
              <span class="number">{count(links)}</span>
            </button>
          </li>
        );
      })}
    </ul>
  );
}

// The drawer below the diagram, with tabs for the causal chain, search results and visible events.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { search } from "../search/state";
import { drawer } from "./settings";

/** Switches the drawer's tab when the search or the selection changes. */
export function useDrawer(event: string | null): void {
  const searching = search.value?.text ?? null;
  useEffect(() => {
    if (searching !== null) drawer.value = "found";
    else if (drawer.peek() === "found") drawer.value = event ? "why" : null;
  }, [searching]);
  useEffect(() => {
    // Do not replace an open tab with the causal chain: the user may be stepping through a list.
    if (event && drawer.peek() === null) drawer.value = "why";
    if (!event && drawer.peek() === "why") drawer.value = null;
  }, [event]);
}

const DRAWERS = [
  ["why", "Causal chain"],
  ["found", "Search results"],
  ["events", "Visible events"],
] as const;

interface Props {
  /** Content shown beside the tabs. */
  aside: ComponentChildren;
  children: ComponentChildren;
}

export function Drawer({ aside, children }: Props) {
  return (
    <section class={`drawer ${drawer.value ? "open" : ""}`} aria-label="Event details">
      <div class="drawer-tabs" role="tablist">
        {DRAWERS.map(([name, title]) => (
          <button
            type="button"
            role="tab"
            class="tab"
            key={name}
            data-testid={`drawer-${name}`}
            aria-selected={drawer.value === name}
            onClick={() => {
              drawer.value = drawer.value === name ? null : name;
            }}
          >
            {title}
          </button>
        ))}
        <span class="grow" />
        {aside}
      </div>
      {drawer.value && <div class="drawer-body">{children}</div>}
    </section>
  );
}

// Diagram settings that persist when the user switches views.

import { signal } from "@preact/signals";

/** Whether peers with no events in the visible range are hidden. */
export const hideIdle = signal(false);

/** The open drawer tab, or null if the drawer is closed. */
export const drawer = signal<"why" | "found" | "events" | null>(null);

/** Maximum number of peers that the lab picks for the diagram. The user can raise it. */
export const rowLimit = signal(40);

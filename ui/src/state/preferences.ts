// User preferences that persist in the browser: the theme and the collapsed panels.

import { batch, effect, signal } from "@preact/signals";

export type Theme = "light" | "dark";

/** Reads a value from localStorage. Returns null if it is missing or storage is unavailable. */
export function loadPreference(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** Writes a value to localStorage. Null removes it. */
export function savePreference(key: string, value: string | null): void {
  try {
    if (value === null) localStorage.removeItem(key);
    else localStorage.setItem(key, value);
  } catch {
    // The browser may block storage, in which case preferences are not saved.
  }
}

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const prefersReducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/** Must match the breakpoint in frame.css. */
const isNarrow = matchMedia("(max-width: 720px)");

const stored = loadPreference("rumormill-theme");
const own = signal<Theme | null>(stored === "light" || stored === "dark" ? stored : null);
const system = signal<Theme>(prefersDark.matches ? "dark" : "light");

export const theme = signal<Theme>(own.peek() ?? system.peek());
export const reducedMotion = signal(prefersReducedMotion.matches);
/** Whether the window is too narrow for side panels. They then start collapsed and open as overlays. */
export const narrow = signal(isNarrow.matches);
export const leftFolded = signal(narrow.peek() || loadPreference("rumormill-left") === "folded");
export const rightFolded = signal(narrow.peek() || loadPreference("rumormill-right") === "folded");

prefersDark.addEventListener("change", (event) => {
  system.value = event.matches ? "dark" : "light";
});
prefersReducedMotion.addEventListener("change", (event) => {
  reducedMotion.value = event.matches;
});

isNarrow.addEventListener("change", ({ matches }) => {
  const isFolded = (key: string) => matches || loadPreference(key) === "folded";
  // Set `narrow` in the same batch, so that collapsing the panels is not saved as a preference.
  batch(() => {
    narrow.value = matches;
    leftFolded.value = isFolded("rumormill-left");
    rightFolded.value = isFolded("rumormill-right");
  });
});

export const leftTab = signal<"experiments" | "runs" | "services">("experiments");

/** Opens the inspector where it starts collapsed, because the user has picked something to inspect. */
export function revealInspector(): void {
  if (narrow.peek()) rightFolded.value = false;
}

/** Switches between the light and dark themes and saves the choice. */
export function toggleTheme(): void {
  own.value = theme.peek() === "dark" ? "light" : "dark";
  savePreference("rumormill-theme", own.peek());
}

/** Applies the preferences to the document and saves changes. */
export function followPreferences(): void {
  effect(() => {
    theme.value = own.value ?? system.value;
    document.documentElement.dataset["theme"] = theme.value;
  });
  for (const [key, folded] of [
    ["rumormill-left", leftFolded],
    ["rumormill-right", rightFolded],
  ] as const)
    effect(() => {
      // Do not save in a narrow window, where panels collapse for lack of space, not by choice.
      if (!narrow.value) savePreference(key, folded.value ? "folded" : null);
    });
}

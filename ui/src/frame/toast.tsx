// Toast notifications for success and failure, which disappear after a few seconds.

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";

const DURATION_MS = 6000;

interface Notification {
  text: string;
  bad: boolean;
}

const notification = signal<Notification | null>(null);

export function showToast(text: string): void {
  notification.value = { text, bad: false };
}

export function showError(text: string): void {
  notification.value = { text, bad: true };
}

export function Toast() {
  const now = notification.value;
  useEffect(() => {
    if (!now) return;
    const timer = setTimeout(
      () => {
        if (notification.peek() === now) notification.value = null;
      },
      now.bad ? 2 * DURATION_MS : DURATION_MS,
    );
    return () => clearTimeout(timer);
  }, [now]);
  return (
    <div class="toasts" aria-live="polite">
      {now && (
        <p class={`toast ${now.bad ? "bad" : ""}`} data-testid="toast">
          {now.text}
          <button
            type="button"
            class="plain"
            aria-label="Dismiss"
            onClick={() => {
              notification.value = null;
            }}
          >
            ×
          </button>
        </p>
      )}
    </div>
  );
}

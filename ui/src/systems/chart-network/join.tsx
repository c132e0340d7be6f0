// Dialog for joining a network of statecharts: address, subscription and key. The key is not stored.

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { LabError } from "../../api/client";
import { Dialog } from "../../frame/dialog";
import { loadRuns } from "../../state/gallery";
import { go, runRoute } from "../../state/route";
import { joinNetwork, type Subscription } from "./api";

const isOpen = signal(false);
/** The last address entered, kept because users often rejoin after restarting a chart. */
const address = signal("");

const SUBSCRIPTIONS: [Subscription, string, string][] = [
  ["both", "both", "Trace and spy output, interleaved"],
  ["trace", "trace", "State transitions and the events that triggered them"],
  ["spy", "spy", "Every call to a state handler"],
];

export function openJoinDialog(): void {
  isOpen.value = true;
}

export function JoinDialog() {
  const close = () => {
    isOpen.value = false;
  };
  return (
    <Dialog
      open={isOpen.value}
      close={close}
      title="Join a network of statecharts"
      testid="join-dialog"
    >
      <Join close={close} />
    </Dialog>
  );
}

function Join({ close }: { close: () => void }) {
  const [subscription, setSubscription] = useState<Subscription>("both");
  const [key, setKey] = useState("");
  const [refused, setRefused] = useState<LabError | null>(null);
  const submit = async (event: Event) => {
    event.preventDefault();
    try {
      const run = await joinNetwork({ place: address.value, hears: subscription, key });
      close();
      go(runRoute(run, { view: "states" }));
      void loadRuns();
    } catch (error) {
      setRefused(error instanceof LabError ? error : new LabError(0, String(error)));
    }
  };
  return (
    <form noValidate autocomplete="off" onSubmit={(event) => void submit(event)}>
      <p class="quiet">
        The lab observes the network's charts without affecting them, and records a run until you
        stop it.
      </p>
      <label class="field">
        broker or program
        <input
          type="text"
          class="code"
          autofocus
          autocomplete="off"
          spellcheck={false}
          placeholder="amqp://guest:guest@127.0.0.1:5672"
          title="A broker URL, or the KEY@HOST:PORT join address that a program prints"
          data-testid="join-place"
          aria-invalid={refused?.field === "place"}
          value={address.value}
          onInput={(event) => {
            address.value = event.currentTarget.value;
            setRefused(null);
          }}
        />
      </label>
      <label class="field">
        key
        <input
          type="password"
          class="code"
          autocomplete="off"
          title="The network key; separate several keys with commas"
          data-testid="join-key"
          aria-invalid={refused?.field === "key"}
          value={key}
          onInput={(event) => {
            setKey(event.currentTarget.value);
            setRefused(null);
          }}
        />
      </label>
      <div class="field">
        <span id="join-hears">subscribe to</span>
        <fieldset class="segments" aria-labelledby="join-hears">
          {SUBSCRIPTIONS.map(([value, text, hint]) => (
            <button
              type="button"
              key={value}
              title={hint}
              data-testid={`join-${value}`}
              aria-pressed={subscription === value}
              onClick={() => setSubscription(value)}
            >
              {text}
            </button>
          ))}
        </fieldset>
      </div>
      {refused && (
        <p class="field-error" role="alert" data-testid="join-error">
          {refused.sentence}
        </p>
      )}
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="primary" data-testid="join-start">
          Join
        </button>
      </div>
    </form>
  );
}

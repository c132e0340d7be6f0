// The left panel's list of local services, with a form to add one that is not discovered automatically.

import { useState } from "preact/hooks";
import { sentenceOf } from "../../api/client";
import { showError } from "../../frame/toast";
import { go, route } from "../../state/route";
import { services as api, type ServiceInfo, type ServiceKind } from "./api";
import { loadServices, serviceName, services } from "./state";
import { kindTitle } from "./text";

const KINDS: [kind: ServiceKind, title: string, none: string, start: string][] = [
  ["store", "Stores", "No store is running.", "rumormill store up"],
  ["tracker", "Trackers", "No tracker is running.", "rumormill tracker"],
];

export function Services() {
  return (
    <div class="runs">
      {KINDS.map((kind) => (
        <ServiceGroup key={kind[0]} of={kind} />
      ))}
      <WatchService />
    </div>
  );
}

function ServiceGroup({ of: [kind, title, none, start] }: { of: (typeof KINDS)[number] }) {
  const all = (services.value ?? []).filter((service) => service.kind === kind);
  return (
    <>
      <h2 class="service-kind">{title}</h2>
      {all.length === 0 && (
        <p class="panel-note">
          {none} Run <code>{start}</code> in a terminal to start one.
        </p>
      )}
      <ul class="gallery" aria-label={title} data-testid={`${kind}s`}>
        {all.map((service) => (
          <li key={service.address}>
            <Entry service={service} />
          </li>
        ))}
      </ul>
    </>
  );
}

function Entry({ service }: { service: ServiceInfo }) {
  const { kind, address, addresses, folder, pid, about } = service;
  const at = route.value;
  const here = at.at === kind && addresses.includes(at.address);
  const name = serviceName(service);
  return (
    <div class="run-row">
      <button
        type="button"
        class="entry"
        data-testid={`${kind}-${address}`}
        aria-current={here}
        title={
          folder ?? (pid === null ? "Added manually" : "Temporary: no data is kept after it exits")
        }
        onClick={() => go({ at: kind, address })}
      >
        <span class="entry-title">
          {pid !== null && <i class="dot running" title="up" />} {name}
        </span>
        <span class="quiet number">
          {name !== address && `${address} · `}
          {about ?? "added manually"}
        </span>
      </button>
      {pid === null && <RemoveButton address={address} />}
    </div>
  );
}

function RemoveButton({ address }: { address: string }) {
  const forget = async () => {
    try {
      await api.forget(address);
    } catch (error) {
      showError(sentenceOf(error));
    }
    await loadServices();
  };
  return (
    <button
      type="button"
      class="plain remove"
      aria-label={`Stop watching the service at ${address}`}
      title="Stop watching; the service keeps running"
      data-testid={`forget-${address}`}
      onClick={() => void forget()}
    >
      ×
    </button>
  );
}

function WatchService() {
  const [open, setOpen] = useState(false);
  const [kind, setKind] = useState<ServiceKind>("store");
  const [text, setText] = useState("");
  const [problem, setProblem] = useState<string | null>(null);
  if (!open)
    return (
      <p class="watch-service">
        <button
          type="button"
          class="plain"
          data-testid="watch-service"
          title="Services that you start on this machine are discovered automatically"
          onClick={() => setOpen(true)}
        >
          Add service…
        </button>
      </p>
    );
  const submit = async (event: Event) => {
    event.preventDefault();
    try {
      const address = await api.watch(kind, text);
      go({ at: kind, address });
      setOpen(false);
      setText("");
      void loadServices();
    } catch (error) {
      setProblem(sentenceOf(error));
    }
  };
  return (
    <form
      class="watch-service"
      noValidate
      onSubmit={(event) => void submit(event)}
      onKeyDown={(event) => {
        if (event.key === "Escape") setOpen(false);
      }}
    >
      <fieldset class="segments" aria-label="Service type">
        {(["store", "tracker"] as const).map((one) => (
          <button
            type="button"
            key={one}
            data-testid={`watch-${one}`}
            aria-pressed={kind === one}
            onClick={() => setKind(one)}
          >
            {kindTitle(one)}
          </button>
        ))}
      </fieldset>
      <label>
        <span class="quiet">
          {kind === "store" ? "HTTP address of a store front end" : "HTTP address of the tracker"}
        </span>
        <input
          type="text"
          class="code"
          data-testid="watch-address"
          autocomplete="off"
          spellcheck={false}
          placeholder="http://127.0.0.1:40123"
          aria-invalid={problem !== null}
          value={text}
          ref={(field) => field?.focus()}
          onInput={(event) => {
            setText(event.currentTarget.value);
            setProblem(null);
          }}
        />
      </label>
      {problem && (
        <p class="field-error" role="alert" data-testid="watch-error">
          {problem}
        </p>
      )}
      <div class="acts">
        <button type="submit" class="act" data-testid="watch-start">
          Watch
        </button>
        <button type="button" class="plain" onClick={() => setOpen(false)}>
          Cancel
        </button>
      </div>
    </form>
  );
}

// The "Save as experiment" dialog: writes a file that reproduces the open run, including manual faults.

import { useState } from "preact/hooks";
import { LabError } from "../api/client";
import { save } from "../api/faults";
import type { RunModel } from "../model/run";
import { loadExperiments } from "../state/gallery";
import { openModel } from "../state/open-run";
import { session, showDialog } from "../state/session";
import { Dialog } from "./dialog";

export function SaveDialog() {
  const of = openModel.value;
  const close = () => showDialog(null);
  return (
    <Dialog
      open={session.value.dialog.value === "save" && of !== null}
      close={close}
      title="Save as experiment"
      testid="save"
    >
      {of && <Save of={of} close={close} />}
    </Dialog>
  );
}

interface Saved {
  name: string;
  file: string;
}

function Save({ of, close }: { of: RunModel; close: () => void }) {
  const { run } = of;
  const [name, setName] = useState(`${run.experiment || "run"}-by-hand`);
  const [ownTitle, setTitle] = useState<string | null>(null);
  // The name is what tells saves of one experiment apart.
  const title = ownTitle ?? `${name.trim()} (${run.title || run.experiment})`;
  const [overwrite, setOverwrite] = useState(false);
  const [refused, setRefused] = useState<LabError | null>(null);
  const [saved, setSaved] = useState<Saved | null>(null);
  const submit = async (event: Event) => {
    event.preventDefault();
    try {
      setSaved(await save(run.id, { name: name.trim(), title: title.trim(), overwrite }));
      setRefused(null);
      void loadExperiments();
    } catch (error) {
      setRefused(error instanceof LabError ? error : new LabError(0, String(error)));
    }
  };
  if (saved) return <Done saved={saved} seed={run.seed} close={close} />;
  return (
    <form noValidate onSubmit={(event) => void submit(event)}>
      <p class="quiet">
        The file contains the parameters, the network and the fault schedule, including manual
        faults. {run.mode === "sim" && "Running it with the same seed gives the same digest."}
      </p>
      <label class="field">
        name
        <input
          type="text"
          class="code"
          autocomplete="off"
          spellcheck={false}
          data-testid="save-name"
          aria-invalid={refused?.field === "name"}
          value={name}
          onInput={(event) => {
            setName(event.currentTarget.value);
            setRefused(null);
          }}
        />
      </label>
      <label class="field">
        title
        <input
          type="text"
          autocomplete="off"
          data-testid="save-title"
          value={title}
          onInput={(event) => setTitle(event.currentTarget.value)}
        />
      </label>
      {refused && (
        <p class="field-error" role="alert" data-testid="save-error">
          {refused.sentence}
        </p>
      )}
      {refused?.status === 409 && (
        <label class="both">
          <input
            type="checkbox"
            checked={overwrite}
            onChange={(event) => setOverwrite(event.currentTarget.checked)}
          />
          overwrite the existing file
        </label>
      )}
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="primary" data-testid="save-start">
          Save
        </button>
      </div>
    </form>
  );
}

function Done({ saved, seed, close }: { saved: Saved; seed: unknown; close: () => void }) {
  const command = `rumormill run ${saved.name}${seed == null ? "" : ` --seed ${String(seed)}`}`;
  return (
    <div data-testid="saved" data-name={saved.name}>
      <p>
        Saved as <span class="code wrap">{saved.file}</span>
      </p>
      <p>Reproduce the run with</p>
      <pre class="body-text">{command}</pre>
      <div class="dialog-buttons">
        <button type="button" class="plain" onClick={close}>
          Close
        </button>
        <a
          class="primary"
          href={`#/experiment/${encodeURIComponent(saved.name)}`}
          data-testid="save-open"
          onClick={close}
        >
          Open experiment
        </a>
      </div>
    </div>
  );
}

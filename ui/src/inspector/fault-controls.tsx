// Fault injection buttons for peers and links. With the cursor in the past, they edit a new branch.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { partitionAt } from "../model/partition";
import { Status } from "../model/peers";
import type { Request } from "../model/published";
import type { RunModel } from "../model/run";
import { cursor } from "../state/cursor";
import { applyFaults, busy, faultMode, isolate, resetLink } from "../state/faults";
import { watchRun } from "../state/open-run";
import { rightFolded } from "../state/preferences";
import { span } from "../text/format";
import { type ActionField, ActionForm } from "./action-form";
import {
  type Parsed,
  parseClockSkew,
  parseLinkConditions,
  parseRequest,
  parseSlowdown,
} from "./fault-forms";

const SECTION_ID = "fault-controls";

/** Moves the focus to the selection's fault buttons, once they are drawn. The shortcuts work there too. */
export function focusFaultControls(): void {
  rightFolded.value = false;
  requestAnimationFrame(() => document.getElementById(SECTION_ID)?.focus());
}

/** Wraps the fault buttons in a section whose heading says when the fault will take effect. */
function FaultSection({ title, children }: { title: string; children: ComponentChildren }) {
  const now = faultMode.value;
  const at = cursor.value;
  const focused = useRef<Element | null>(null);
  // An action can remove its own button, as Crash does. The focus then stays in this section.
  useEffect(() => {
    if (focused.current?.isConnected !== false) return;
    focused.current = null;
    if (document.activeElement === document.body) document.getElementById(SECTION_ID)?.focus();
  });
  return (
    <section
      id={SECTION_ID}
      tabIndex={-1}
      onFocusIn={() => {
        focused.current = document.activeElement;
      }}
      class="breaking"
      aria-label={title}
      data-testid="breaking"
      data-can={now.can}
    >
      <h3>
        {title}
        <span class="quiet number">
          {now.can === "inject"
            ? "now"
            : now.can === "branch" && at
              ? `branch at ${span(at.t)}`
              : ""}
        </span>
      </h3>
      {now.can === "nothing" ? <p class="quiet">{now.why}</p> : children}
    </section>
  );
}

interface ActionButtonProps {
  name: string;
  text: string;
  title: string;
  press: () => void;
  open?: boolean;
}

function ActionButton({ name, text, title, press, open }: ActionButtonProps) {
  return (
    <button
      type="button"
      class="act"
      data-testid={name}
      title={title}
      // A disabled button would lose the focus.
      aria-disabled={busy.value}
      {...(open === undefined ? {} : { "aria-expanded": open })}
      onClick={press}
    >
      {text}
    </button>
  );
}

const HEAL = "Remove all partitions, cuts and per-link conditions";

/** The Heal button, shown wherever a partition or a cut is displayed. */
export function Heal() {
  if (faultMode.value.can === "nothing") return null;
  return (
    <button
      type="button"
      class="heal"
      data-testid="heal-shown"
      title={HEAL}
      onClick={() => void applyFaults("heal")}
    >
      Heal
    </button>
  );
}

/** Injects the parsed faults, or returns the validation error. */
function injectParsed(of: Parsed): string | null {
  if ("problem" in of) return of.problem;
  void applyFaults(...of.faults);
  return null;
}

type PeerForm = "slow" | "clock" | "request" | null;

export function PeerFaultControls({ peers, model }: { peers: number[]; model: RunModel }) {
  watchRun();
  const [form, setForm] = useState<PeerForm>(null);
  const selector = { numbers: peers };
  const status = new Set(peers.map((peer) => model.statusOf(peer)));
  const one = peers.length === 1;
  const who = one ? "this peer" : "these peers";
  const down = status.has(Status.Crashed) || status.has(Status.Stopped);
  const up = [...status].some(
    (s) => s === Status.Up || s === Status.Paused || s === Status.Waiting,
  );
  const toggle = (name: PeerForm) => setForm(form === name ? null : name);
  return (
    <FaultSection title="Inject a fault">
      <div class="acts">
        {up && (
          <>
            <ActionButton
              name="kill"
              text="Crash"
              title={`Cut the power of ${who}, which can lose unsynced writes (k)`}
              press={() => void applyFaults({ crash: { peers: selector } })}
            />
            <ActionButton
              name="sigkill"
              text="Kill"
              title={`Kill ${who}, which closes connections and loses no write`}
              press={() => void applyFaults({ kill: { peers: selector } })}
            />
          </>
        )}
        {down && (
          <>
            <ActionButton
              name="restart-kept"
              text="Restart"
              title={`Restart ${who} from the state on disk`}
              press={() => void applyFaults({ restart: { peers: selector, disk: "kept" } })}
            />
            <ActionButton
              name="restart-lost"
              text="Restart with an empty disk"
              title={`Wipe the disk and restart ${who}`}
              press={() => void applyFaults({ restart: { peers: selector, disk: "lost" } })}
            />
          </>
        )}
        {(status.has(Status.Up) || status.has(Status.Waiting)) && (
          <ActionButton
            name="pause"
            text="Pause"
            title={`Pause ${who}; messages and timers are queued (p)`}
            press={() => void applyFaults({ pause: { peers: selector } })}
          />
        )}
        {status.has(Status.Paused) && (
          <ActionButton
            name="resume"
            text="Resume"
            title={`Resume ${who} and process queued messages and timers (p)`}
            press={() => void applyFaults({ resume: { peers: selector } })}
          />
        )}
        <ActionButton
          name={one ? "isolate" : "partition"}
          text={one ? "Isolate" : "Partition from the rest"}
          title={`Drop all messages between ${who} and the others (i)`}
          press={() => void isolate(model, peers)}
        />
        {partitionAt(model.run.plan, model.now) && (
          <ActionButton
            name="heal"
            text="Heal"
            title={HEAL}
            press={() => void applyFaults("heal")}
          />
        )}
        <ActionButton
          name="slow"
          text="Slow down…"
          title={`Add a processing delay to ${who}`}
          open={form === "slow"}
          press={() => toggle("slow")}
        />
        <ActionButton
          name="clock"
          text="Skew clock…"
          title={`Set a clock offset or drift on ${who}`}
          open={form === "clock"}
          press={() => toggle("clock")}
        />
        <ActionButton
          name="request"
          text="Send request…"
          title={`Send an application request to ${who}`}
          open={form === "request"}
          press={() => toggle("request")}
        />
      </div>
      {form && (
        <PeerActionForm
          form={form}
          numbers={peers}
          examples={form === "request" ? model.published.requestsAt(peers[0] ?? 1) : []}
          close={() => setForm(null)}
        />
      )}
    </FaultSection>
  );
}

const PEER_FIELDS: Record<Exclude<PeerForm, null>, ActionField[]> = {
  slow: [
    { name: "by", label: "delay per message or timer", value: "50ms", hint: "50ms; 0 resets" },
  ],
  clock: [
    { name: "offset", label: "offset", value: "250ms", hint: "-1s" },
    { name: "drift", label: "drift, ppm", value: "0", hint: "200" },
  ],
  request: [{ name: "text", label: "request", value: "", hint: "request text" }],
};

const PEER_VERBS = { slow: "Slow down", clock: "Skew clock", request: "Send" };

interface PeerActionProps {
  form: Exclude<PeerForm, null>;
  numbers: number[];
  examples: readonly Request[];
  close: () => void;
}

function PeerActionForm({ form, numbers, examples, close }: PeerActionProps) {
  const of = (values: Record<string, string>): Parsed => {
    const selector = { numbers };
    if (form === "slow") return parseSlowdown(selector, values["by"] ?? "");
    if (form === "clock")
      return parseClockSkew(selector, values["offset"] ?? "", values["drift"] ?? "");
    return parseRequest(selector, values["text"] ?? "");
  };
  return (
    <ActionForm
      key={form}
      verb={PEER_VERBS[form]}
      testid={form}
      fields={PEER_FIELDS[form]}
      examples={examples}
      apply={(values) => injectParsed(of(values))}
      close={close}
    />
  );
}

export function LinkFaultControls({ link, model }: { link: [number, number]; model: RunModel }) {
  const [form, setForm] = useState(false);
  const [both, setBoth] = useState(true);
  const [from, to] = link;
  const cut = (both: boolean) =>
    void applyFaults({ cut: { from: { numbers: [from] }, to: { numbers: [to] }, both } });
  return (
    <FaultSection title="Inject a fault">
      <label class="both">
        <input
          type="checkbox"
          data-testid="both-ways"
          checked={both}
          onChange={(event) => setBoth(event.currentTarget.checked)}
        />
        both directions
      </label>
      <div class="acts">
        <ActionButton
          name="cut"
          text="Cut"
          title="Drop all messages on this link (x cuts both directions)"
          press={() => cut(both)}
        />
        <ActionButton
          name="conditions"
          text="Add delay or loss…"
          title="Delay or drop messages on this link"
          open={form}
          press={() => setForm(!form)}
        />
        <ActionButton
          name="mend"
          text="Reset link"
          title="End this link's cut, delay and loss"
          press={() => void resetLink(model, link, both)}
        />
        <ActionButton
          name="heal"
          text="Heal all links"
          title={HEAL}
          press={() => void applyFaults("heal")}
        />
      </div>
      {form && (
        <ActionForm
          verb="Apply"
          testid="conditions"
          fields={[
            { name: "delay", label: "delay", value: "100ms", hint: "100ms" },
            { name: "loss", label: "loss, %", value: "0", hint: "30" },
          ]}
          apply={(values) =>
            injectParsed(
              parseLinkConditions(link, values["delay"] ?? "", values["loss"] ?? "", both),
            )
          }
          close={() => setForm(false)}
        />
      )}
    </FaultSection>
  );
}

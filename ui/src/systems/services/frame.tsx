// The frame shared by all service views: name, address and connection status.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { format } from "../../state/route";
import type { ServiceKind } from "./api";
import type { PolledService } from "./polling";
import { serviceName, services } from "./state";
import { formatSeconds, kindTitle } from "./text";

interface Props<Now> {
  kind: ServiceKind;
  address: string;
  of: PolledService<Now>;
  /** Describes the change between two polls for screen readers, or returns null if there is none. */
  describeChange(before: Now | null, now: Now): string | null;
  /** Renders the service's state, or its last known state while it is unreachable. */
  children(now: Now): ComponentChildren;
}

/** The command that starts each kind of service. */
const STARTS: Record<ServiceKind, string> = {
  store: "rumormill store up",
  tracker: "rumormill tracker",
};

export function ServiceFrame<Now>({ kind, address, of, describeChange, children }: Props<Now>) {
  const { now, answers, problem } = of;
  if (problem) return <p class="empty">{problem}</p>;
  return (
    <div
      class={`service ${kind}`}
      data-testid={kind}
      data-address={address}
      data-answers={String(answers)}
      data-stale={answers === false}
    >
      <Head kind={kind} address={address} />
      <Changes kind={kind} of={of} describeChange={describeChange} />
      {answers === false && <UnreachableNotice kind={kind} address={address} of={of} />}
      {now !== null && children(now)}
      {now === null && answers !== false && <p class="empty">Connecting to the {kind}…</p>}
    </div>
  );
}

function Head({ kind, address }: { kind: ServiceKind; address: string }) {
  const listed = services.value?.find((one) => one.addresses.includes(address));
  // Keep showing a service's name after the lab stops listing it.
  const last = useRef(listed);
  last.current = listed ?? last.current;
  const known = last.current;
  const others = known?.addresses.filter((other) => other !== address) ?? [];
  return (
    <header class="service-head">
      <h1>{known?.folder ? serviceName(known) : `${kindTitle(kind)} ${address}`}</h1>
      <ul class="service-facts quiet number" aria-label="Service details">
        {known?.folder && <li>{address}</li>}
        {others.length > 0 && (
          <li>
            also at{" "}
            {others.map((other, i) => (
              <span key={other}>
                {i > 0 && ", "}
                <a href={format({ at: kind, address: other })}>{other}</a>
              </span>
            ))}
          </li>
        )}
        {known?.about && <li>{known.about}</li>}
        {listed?.pid != null && <li>process {listed.pid}</li>}
        {known?.folder && (
          <li class="service-folder" title={`Data directory: ${known.folder}`}>
            <bdi>{known.folder}</bdi>
          </li>
        )}
      </ul>
    </header>
  );
}

function UnreachableNotice<Now>({
  kind,
  address,
  of,
}: {
  kind: ServiceKind;
  address: string;
  of: PolledService<Now>;
}) {
  const { now, why, since } = of;
  const known = now !== null;
  const duration =
    since === null || performance.now() - since < 1000
      ? ""
      : ` for ${formatSeconds(performance.now() - since)}`;
  return (
    <div class={known ? "service-away" : "service-away alone"} data-testid={`${kind}-away`}>
      <p>
        <strong>
          {known ? `The ${kind} has not responded` : `No ${kind} is responding at ${address}`}
        </strong>
        {known && <span class="number">{duration}</span>}
      </p>
      <p class="quiet">
        {why && `${why.charAt(0).toUpperCase()}${why.slice(1)}. `}
        {known ? (
          `Showing the last known state. This page reconnects when the ${kind} is back.`
        ) : (
          <>
            This page keeps retrying. To start one, run <code>{STARTS[kind]}</code>.
          </>
        )}
      </p>
    </div>
  );
}

/** A live region that announces changes to screen readers. */
function Changes<Now>({
  kind,
  of,
  describeChange,
}: Pick<Props<Now>, "kind" | "of" | "describeChange">) {
  const { now, answers } = of;
  const before = useRef<{ now: Now | null; answers: boolean | null }>({ now: null, answers: null });
  const [announcement, setAnnouncement] = useState("");
  useEffect(() => {
    const was = before.current;
    const changed = now === null ? null : describeChange(was.now, now);
    if (was.answers !== null && answers !== was.answers)
      setAnnouncement(
        answers ? `The ${kind} is responding again.` : `The ${kind} is not responding.`,
      );
    else if (changed) setAnnouncement(changed);
    before.current = { now, answers };
  }, [now, answers]);
  return (
    <p class="unseen" role="status" data-testid={`${kind}-changes`}>
      {announcement}
    </p>
  );
}

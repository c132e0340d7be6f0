// Inspector panel for a peer: targets, fault injection, state and traffic.

import { roleLabel } from "../model/caption";
import { hasHosts } from "../model/hosts";
import { statusLabel } from "../model/peers";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { updateRoute } from "../state/route";
import { Bar } from "../targets/bar";
import { exact } from "../text/format";
import { PeerFaultControls } from "./fault-controls";
import { PeerNat } from "./nat";
import { Neighbors } from "./neighbors";
import { Partners } from "./partner-list";
import { partners } from "./partners";
import { RecentEvents } from "./recent-events";
import { StateSection } from "./state";

export function PeerPanel({ model, id }: { model: RunModel; id: number }) {
  watchRun();
  const { peers } = model;
  const member = model.members.get(id);
  const status = statusLabel(model.statusOf(id));
  const done = (member?.[2] ?? peers.done[id]) === 1;
  const targets = member?.[3] ?? peers.targets(id);
  const pid = peers.pid[id] ?? 0;
  const communities = (member?.[4] ?? peers.communities(id)).map((c) => model.communities[c] ?? "");
  const { to, from } = partners(model.edges.list, id);
  return (
    <div data-testid="inspector" data-status={status}>
      <p class={`status ${status}`}>
        {status}
        {done ? " · done" : ""}
        {pid > 0 && <span class="quiet number"> · process {pid}</span>}
      </p>
      {roleLabel(model, id) && (
        <p data-testid="role">
          <strong>{roleLabel(model, id)}</strong>
        </p>
      )}
      {targets
        .filter(([, , goal]) => goal > 0)
        .map(([target, current, goal]) => (
          <div class="gauge" key={target}>
            <span>{model.targets[target]}</span>
            <span class="number">
              {exact(current)}/{exact(goal)}
            </span>
            <Bar share={current / goal} label={model.targets[target] ?? ""} />
          </div>
        ))}
      {hasHosts(model) && (
        <p>
          <button
            type="button"
            class="plain"
            data-testid="open-host"
            onClick={() => updateRoute({ view: "hosts" })}
          >
            Show log and files
          </button>
        </p>
      )}
      <PeerFaultControls peers={[id]} model={model} />
      {model.communities.length > 1 && communities.length > 0 && (
        <dl class="facts">
          <dt>{communities.length === 1 ? "community" : "communities"}</dt>
          <dd>{communities.join(", ")}</dd>
        </dl>
      )}
      <PeerNat model={model} id={id} />
      <Neighbors model={model} id={id} />
      <StateSection model={model} id={id} />
      <Partners title="Sent to" list={to} model={model} link={(peer) => [id, peer]} />
      <Partners title="Received from" list={from} model={model} link={(peer) => [peer, id]} />
      <RecentEvents model={model} peer={id} />
    </div>
  );
}

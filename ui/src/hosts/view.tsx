// The view of a simulated host: its log above its files, processes and connections.

import { useState } from "preact/hooks";
import { hasHosts } from "../model/hosts";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { selectedPeer, updateRoute } from "../state/route";
import { BeforeCrashes } from "./before-crashes";
import { HostLog } from "./log";
import { HostTables } from "./tables";
import "./hosts.css";

export function HostsView({ model }: { model: RunModel }) {
  watchRun();
  const [filter, setFilter] = useState("");
  if (!hasHosts(model))
    return <p class="empty">This run has no simulated hosts. Its events are under Log.</p>;
  const hosts = Array.from({ length: model.size }, (_, index) => index + 1);
  const peer = hosts.find((host) => host === selectedPeer.value) ?? 1;
  const key = `${model.run.id} ${peer}`;
  return (
    <div class="log hosts">
      <search class="log-filter">
        <select
          aria-label="Host"
          data-testid="host"
          value={peer}
          onChange={(event) =>
            updateRoute({ peer: Number(event.currentTarget.value), event: null, link: null })
          }
        >
          {hosts.map((host) => (
            <option key={host} value={host}>
              {model.peers.label(host)}
            </option>
          ))}
        </select>
        <input
          type="search"
          id="log-filter"
          data-testid="host-filter"
          placeholder="Filter its output ( / )"
          aria-label="Filter the output by text"
          value={filter}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
      </search>
      <HostLog key={`log ${key}`} model={model} peer={peer} filter={filter} />
      <BeforeCrashes model={model} prefers={(crash) => crash.peer === peer} />
      <HostTables key={`tables ${key}`} model={model} peer={peer} />
    </div>
  );
}

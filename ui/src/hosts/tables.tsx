// A host's files, processes and connections at the cursor's time.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { HostFile, Process, Socket } from "../api/hosts";
import type { RunModel } from "../model/run";
import { cursor } from "../state/cursor";
import { bytes, exact, formatLogTime } from "../text/format";
import { printable } from "./lines";
import { useHostState } from "./load";

/** The rows of a table that is not expanded, so that all three fit on the screen. */
const FOLDED_ROWS = 3;

export function HostTables({ model, peer }: { model: RunModel; peer: number }) {
  const { value: host, error, isStale } = useHostState(model.run.id, peer, cursor.value?.t ?? null);
  if (!host)
    return (
      <section class="host-state quiet" data-testid="host-state">
        {error ?? "Running the programs up to the cursor…"}
      </section>
    );
  return (
    <section
      class="host-state"
      data-testid="host-state"
      aria-label="State"
      aria-busy={isStale}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be reachable by keyboard
      tabIndex={0}
    >
      <p class="quiet number">
        At {formatLogTime(host.t)} s
        {!host.is_up && ", the host is down. These are the files with which it went down"}
        {isStale && " · updating…"}
      </p>
      <Table head={["Files", "size", "durable", "unsynced"]} more={host.files_more}>
        {host.files.map((file) => (
          <FileRow key={file.path} file={file} />
        ))}
      </Table>
      <Table head={["Processes", "pid", "parent", "threads wait in"]} more={host.processes_more}>
        {host.processes.map((process) => (
          <ProcessRow key={process.pid} process={process} />
        ))}
      </Table>
      <Table head={["Connections", "unread", "unacked", "state"]} more={host.sockets_more}>
        {host.sockets.map((socket, index) => (
          <SocketRow key={index} model={model} socket={socket} />
        ))}
      </Table>
    </section>
  );
}

interface TableProps {
  head: [title: string, ...columns: string[]];
  /** The number of rows that the lab has left out. */
  more: number;
  children: ComponentChildren[];
}

function Table({ head, more, children }: TableProps) {
  const [isExpanded, setExpanded] = useState(false);
  return (
    <table data-testid={`host-${head[0].toLowerCase()}`}>
      <thead>
        <tr>
          {head.map((title, column) => (
            <th key={title} scope="col">
              {title}
              {column === 0 && children.length > FOLDED_ROWS && (
                <button
                  type="button"
                  class="row-button"
                  aria-expanded={isExpanded}
                  onClick={() => setExpanded(!isExpanded)}
                >
                  {isExpanded ? "Show fewer" : `Show ${children.length - FOLDED_ROWS} more`}
                </button>
              )}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {isExpanded ? children : children.slice(0, FOLDED_ROWS)}
        {(children.length === 0 || (isExpanded && more > 0)) && (
          <tr>
            <td class="quiet">{more > 0 ? `and ${exact(more)} more` : "none"}</td>
          </tr>
        )}
      </tbody>
    </table>
  );
}

function FileRow({ file }: { file: HostFile }) {
  const { path, size, durable_size, unsynced, unsynced_bytes } = file;
  const share = (length: number) => `${(100 * length) / (size || 1)}%`;
  const ranges = unsynced.map(({ start, end }) => `${start}..${end}`).join(", ");
  return (
    <tr>
      <td>{printable(path)}</td>
      <td>{size === null ? "removed" : bytes(size)}</td>
      <td
        class={durable_size === size ? "" : "at-risk"}
        title="After a power cut that loses all that it can"
      >
        {durable_size === null ? "no file" : bytes(durable_size)}
      </td>
      <td>
        {unsynced_bytes > 0 && (
          <span class="unsynced at-risk" title={`Bytes ${ranges}`}>
            <span class="file-map" role="img" aria-label={`Bytes ${ranges}`}>
              {unsynced.map(({ start, end }) => (
                <i key={start} style={{ left: share(start), width: share(end - start) }} />
              ))}
            </span>
            {bytes(unsynced_bytes)}
          </span>
        )}
      </td>
    </tr>
  );
}

function ProcessRow({ process }: { process: Process }) {
  const counts = new Map<string, number>();
  for (const call of process.threads.map((thread) => thread.call ?? "no call"))
    counts.set(call, (counts.get(call) ?? 0) + 1);
  const calls = [...counts].map(([call, count]) => (count > 1 ? `${count} × ${call}` : call));
  if (process.threads_more > 0) calls.push(`${exact(process.threads_more)} more`);
  const command = printable(process.command.replaceAll("\n", " "));
  return (
    <tr>
      <td class="log-text" title={command}>
        {command}
      </td>
      <td>{process.pid}</td>
      <td>{process.parent}</td>
      <td>{calls.join(", ")}</td>
    </tr>
  );
}

/** Matches the address of a host, whose number is its last part. */
const HOST_ADDRESS = /^(?:10\.0\.0\.(\d+)|\[fd00::([\da-f]+)\])/;

function SocketRow({ model, socket }: { model: RunModel; socket: Socket }) {
  const ends = [socket.local, socket.remote].filter((end) => end !== null);
  const name = (address: string, decimal: string | undefined, hex: string) => {
    const peer = decimal ? Number(decimal) : Number.parseInt(hex, 16);
    return model.hasPeer(peer) ? model.peers.label(peer) : address;
  };
  return (
    <tr>
      <td title={ends.join(" ↔ ")}>
        {socket.protocol} {ends.map((end) => end.replace(HOST_ADDRESS, name)).join(" ↔ ")}
      </td>
      <td>{bytes(socket.unread)}</td>
      <td>{bytes(socket.unacknowledged)}</td>
      <td>{socket.state}</td>
    </tr>
  );
}

// The sortable table of peers, with a progress bar for each target.

import { useState } from "preact/hooks";
import { VirtualList } from "../frame/virtual-list";
import { Status, statusLabel } from "../model/peers";
import type { RunModel } from "../model/run";
import { watchRun } from "../state/open-run";
import { selectedPeer, updateRoute } from "../state/route";
import { exact, quoted } from "../text/format";
import { Bar } from "./bar";
import { type Column, type Order, sorted } from "./order";

const ROW_PX = 28;

export function PeerTable({ model }: { model: RunModel }) {
  watchRun();
  const [order, setOrder] = useState<Order>({ by: "peer", down: false });
  const ids = sorted(model, order);
  const sort = (by: Column) =>
    setOrder({ by, down: order.by === by ? !order.down : by !== "peer" });
  const columns = model.targets.map((_, index) => index);
  return (
    <div class="table" style={{ "--targets": columns.length }}>
      <div class="table-head">
        <Head text="Peer" by="peer" order={order} sort={sort} />
        <Head text="Status" by="status" order={order} sort={sort} />
        {columns.map((target) => (
          <Head
            key={target}
            text={model.targets[target] ?? ""}
            by={target}
            order={order}
            sort={sort}
          />
        ))}
      </div>
      <VirtualList
        count={ids.length}
        height={ROW_PX}
        label="Peers and their targets"
        testid="peer-rows"
        row={(i) => <PeerRow key={ids[i]} model={model} id={ids[i] ?? 0} columns={columns} />}
      />
    </div>
  );
}

interface HeadProps {
  text: string;
  by: Column;
  order: Order;
  sort: (by: Column) => void;
}

function Head({ text, by, order, sort }: HeadProps) {
  const here = order.by === by;
  return (
    <button
      type="button"
      class="table-sort"
      aria-pressed={here}
      title={`Sort by ${typeof by === "number" ? `target ${quoted(text)}` : by}`}
      onClick={() => sort(by)}
    >
      {text} {here ? (order.down ? "↓" : "↑") : ""}
    </button>
  );
}

function PeerRow({ model, id, columns }: { model: RunModel; id: number; columns: number[] }) {
  watchRun();
  const { peers } = model;
  const status = statusLabel(peers.status[id] ?? Status.Waiting);
  const cells = peers.targets(id);
  const select = () => updateRoute({ peer: selectedPeer.peek() === id ? null : id });
  return (
    <li class="table-row" aria-current={selectedPeer.value === id} data-peer={id}>
      <button type="button" class="row-button number" onClick={select}>
        {peers.label(id)}
      </button>
      <span class={`status ${status}`}>
        {status}
        {peers.done[id] === 1 ? " · done" : ""}
      </span>
      {columns.map((target) => {
        const cell = cells.find(([index]) => index === target);
        if (!cell) return <span key={target} class="quiet" />;
        const [, current, goal] = cell;
        return (
          <span key={target} class="bar-cell">
            <Bar
              share={goal > 0 ? current / goal : 1}
              label={`Target ${quoted(model.targets[target] ?? "")} of peer ${peers.label(id)}`}
            />
            <span class="number">
              {exact(current)}/{exact(goal)}
            </span>
          </span>
        );
      })}
    </li>
  );
}

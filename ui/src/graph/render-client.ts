// Client of the render worker. It lives as long as its run is open, so the graph survives switching views.

import { rawJson } from "../api/live";
import type { RunModel } from "../model/run";
import { snapshot } from "../model/snapshot";
import { openModel } from "../state/open-run";
import { Viewport } from "./viewport";
import type { FromWorker, Style, ToWorker } from "./worker-messages";

export class RenderClient {
  private readonly worker: Worker;
  private readonly viewports = new Map<number | null, Viewport>();
  private readonly byNumber: Viewport[] = [];
  private readonly unlisten: () => void;

  constructor(readonly model: RunModel) {
    this.worker = new Worker(new URL("./paint/render.worker.ts", import.meta.url), {
      type: "module",
    });
    this.worker.onmessage = (event: MessageEvent<FromWorker>) => this.onMessage(event.data);
    this.post({ type: "known", snapshot: snapshot(model) });
    this.unlisten = model.listen((_, message) => {
      const text = rawJson.get(message);
      this.post(text === undefined ? { type: "word", message } : { type: "text", text });
    });
  }

  private post(message: ToWorker): void {
    this.worker.postMessage(message);
  }

  private onMessage(message: FromWorker): void {
    const viewport = this.byNumber[message.graphId];
    if (!viewport) return;
    if (message.type === "placed") viewport.place(message.placed);
    else if (message.type === "drawn")
      viewport.draw(message.bitmap, message.camera, message.report);
    else viewport.probed(message.probeId, message.link);
  }

  /** Returns the viewport of a community, or of all peers if `community` is null. */
  viewport(community: number | null, style: Style): Viewport {
    let viewport = this.viewports.get(community);
    if (!viewport) {
      const graphId = this.byNumber.length;
      viewport = new Viewport(this.model, (message) =>
        this.post({ ...message, graphId } as ToWorker),
      );
      this.byNumber.push(viewport);
      this.viewports.set(community, viewport);
      this.post({ type: "open", graphId, community, style });
    } else viewport.style(style);
    return viewport;
  }

  replan(plan: unknown): void {
    this.post({ type: "plan", plan });
  }

  /** Sets the groups whose peers are shown individually in a very large run. */
  focus(groups: number[]): void {
    this.model.focus(groups);
    this.post({ type: "focus", groups });
  }

  dispose(): void {
    this.unlisten();
    this.worker.terminate();
  }
}

/** Reference counts of the render clients. */
const users = new Map<RenderClient, number>();

/** Acquires the render client of a run. Release it with `releaseRenderClient`. */
export function acquireRenderClient(model: RunModel): RenderClient {
  for (const [client, count] of users)
    if (client.model === model) {
      users.set(client, count + 1);
      return client;
    }
  const client = new RenderClient(model);
  users.set(client, 1);
  return client;
}

/** Releases a render client. It terminates once it is unused and its run is closed. */
export function releaseRenderClient(client: RenderClient): void {
  users.set(client, (users.get(client) ?? 1) - 1);
  prune();
}

function prune(): void {
  for (const [client, count] of users) {
    if (count > 0 || client.model === openModel.peek()) continue;
    client.dispose();
    users.delete(client);
  }
}

openModel.subscribe(prune);

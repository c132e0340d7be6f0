// The render worker. It keeps its own copy of the run model, so that layout and drawing never block input on the main
// thread.

import type { ServerMessage } from "../../api/types";
import type { RunModel } from "../../model/run";
import { restore } from "../../model/snapshot";
import type { FromWorker, ToWorker } from "../worker-messages";
import { RenderLoop } from "./render-loop";

let model: RunModel | null = null;
const loops = new Map<number, RenderLoop>();

function post(message: FromWorker, transfer: Transferable[] = []): void {
  postMessage(message, { transfer });
}

function attach(known: RunModel): void {
  model = known;
  known.listen((rows, message) => {
    for (const loop of loops.values()) loop.onUpdate(rows, message);
  });
}

function handle(message: ToWorker): void {
  if (message.type === "known") attach(restore(message.snapshot));
  if (!model || message.type === "known") return;
  if (message.type === "word") model.apply(message.message);
  else if (message.type === "text") model.apply(JSON.parse(message.text) as ServerMessage);
  else if (message.type === "focus") model.focus(message.groups);
  else if (message.type === "plan") {
    model.run.plan = message.plan;
    for (const loop of loops.values()) loop.replan();
  } else if (message.type === "open")
    loops.set(
      message.graphId,
      new RenderLoop(model, message.graphId, message.community, message.style, post),
    );
  else if (message.type === "close") {
    loops.get(message.graphId)?.dispose();
    loops.delete(message.graphId);
  } else loops.get(message.graphId)?.handle(message);
}

addEventListener("message", (event: MessageEvent<ToWorker>) => handle(event.data));

// Client of the render worker. Each open run has one, which lives as long as the run is open, so that its graph is
// preserved when the user switches views.

import { textOf } from "../api/live";
import type { Bench } from "../model/run";
import { snapshot } from "../model/snapshot";
import { bench as open } from "../state/bench";
import { Stage } from "./stage";
import type { FromStudio, Style, ToStudio } from "./talk";

export class Studio {
  private readonly worker: Worker;
  private readonly stages = new Map<number | null, Stage>();
  private readonly byNumber: Stage[] = [];
  private readonly unlisten: () => void;

  constructor(readonly bench: Bench) {
    this.worker = new Worker(new URL("./paint/studio.worker.ts", import.meta.url), {
      type: "module",
    });
    this.worker.onmessage = (event: MessageEvent<FromStudio>) => this.hear(event.data);
    this.say({ type: "known", snapshot: snapshot(bench) });
    this.unlisten = bench.listen((_, word) => {
      const text = textOf.get(word);
      this.say(text === undefined ? { type: "word", word } : { type: "text", text });
    });
  }

  private say(word: ToStudio): void {
    this.worker.postMessage(word);
  }

  private hear(word: FromStudio): void {
    const stage = this.byNumber[word.picture];
    if (!stage) return;
    if (word.type === "placed") stage.place(word.placed);
    else if (word.type === "drawn") stage.draw(word.bitmap, word.camera, word.report);
    else stage.probed(word.ask, word.link);
  }

  /** Returns the viewport of a community, or of all peers if `community` is null. */
  stage(community: number | null, style: Style): Stage {
    let stage = this.stages.get(community);
    if (!stage) {
      const picture = this.byNumber.length;
      stage = new Stage(this.bench, (word) => this.say({ ...word, picture } as ToStudio));
      this.byNumber.push(stage);
      this.stages.set(community, stage);
      this.say({ type: "open", picture, community, style });
    } else stage.style(style);
    return stage;
  }

  /** Sends an updated plan to the worker. */
  replan(plan: unknown): void {
    this.say({ type: "plan", plan });
  }

  /** Sets the groups whose peers are shown individually. */
  focus(groups: number[]): void {
    this.bench.focus(groups);
    this.say({ type: "focus", groups });
  }

  end(): void {
    this.unlisten();
    this.worker.terminate();
  }
}

/** Reference counts of the render clients. */
const users = new Map<Studio, number>();

/** Acquires the render client of a run. Release it with `leave`. */
export function enter(bench: Bench): Studio {
  for (const [studio, count] of users)
    if (studio.bench === bench) {
      users.set(studio, count + 1);
      return studio;
    }
  const studio = new Studio(bench);
  users.set(studio, 1);
  return studio;
}

/** Releases a render client. It terminates once it is unused and its run is closed. */
export function leave(studio: Studio): void {
  users.set(studio, (users.get(studio) ?? 1) - 1);
  prune();
}

function prune(): void {
  for (const [studio, count] of users) {
    if (count > 0 || studio.bench === open.peek()) continue;
    studio.end();
    users.delete(studio);
  }
}

open.subscribe(prune);

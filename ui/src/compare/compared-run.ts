// Keeps one connection per compared run and seeks them all to the same time.

import { signal } from "@preact/signals";
import { lab } from "../api/client";
import { LiveConnection } from "../api/live";
import { RunModel } from "../model/run";

/** The state of one compared run at the shared cursor time. */
export class ComparedRun {
  /** Incremented on every update. */
  readonly tick = signal(0);
  readonly error = signal<string | null>(null);
  model: RunModel | null = null;
  private connection: LiveConnection | null = null;
  private seekTime: number | null = null;
  private closed = false;

  constructor(readonly id: string) {
    void this.open();
  }

  private async open(): Promise<void> {
    try {
      const run = await lab.run(this.id);
      if (this.closed) return;
      const model = new RunModel(run);
      this.model = model;
      this.connection = new LiveConnection(this.id, {
        onMessage: (message) => {
          model.apply(message);
          this.tick.value += 1;
        },
        onStateChange: (now) => {
          if (now === "open") this.sendSeek();
        },
        // Keep reconnecting, because the user can move the cursor at any time.
        complete: () => false,
      });
    } catch (error) {
      this.error.value = error instanceof Error ? error.message : String(error);
    }
  }

  /** Seeks to `t`. If `t` is null, seeks to the end of the run or follows it live. */
  seek(t: number | null): void {
    this.seekTime = t;
    this.sendSeek();
  }

  private sendSeek(): void {
    if (this.seekTime !== null) this.connection?.send({ type: "seek", t: this.seekTime });
    else this.connection?.send({ type: "live" });
  }

  close(): void {
    this.closed = true;
    this.connection?.close();
  }
}

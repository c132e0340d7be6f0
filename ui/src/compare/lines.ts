// Keeps one connection per compared run and seeks them all to the same time.

import { signal } from "@preact/signals";
import { lab } from "../api/client";
import { LiveLine } from "../api/live";
import { Bench } from "../model/run";

/** The state of one compared run at the shared cursor time. */
export class Compared {
  /** Incremented on every update. */
  readonly tick = signal(0);
  readonly error = signal<string | null>(null);
  bench: Bench | null = null;
  private line: LiveLine | null = null;
  private wanted: number | null = null;
  private closed = false;

  constructor(readonly id: string) {
    void this.open();
  }

  private async open(): Promise<void> {
    try {
      const run = await lab.run(this.id);
      if (this.closed) return;
      const bench = new Bench(run);
      this.bench = bench;
      this.line = new LiveLine(this.id, {
        hear: (word) => {
          bench.take(word);
          this.tick.value += 1;
        },
        changed: (now) => {
          if (now === "open") this.ask();
        },
        // Keep reconnecting, because the user can move the cursor at any time.
        complete: () => false,
      });
    } catch (error) {
      this.error.value = error instanceof Error ? error.message : String(error);
    }
  }

  /** Seeks to `t`. Null means the end of the run, or its live state. */
  seek(t: number | null): void {
    this.wanted = t;
    this.ask();
  }

  private ask(): void {
    if (this.wanted !== null) this.line?.say({ type: "seek", t: this.wanted });
    else this.line?.say({ type: "live" });
  }

  close(): void {
    this.closed = true;
    this.line?.close();
  }
}

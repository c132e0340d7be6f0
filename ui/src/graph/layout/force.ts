// Client of the force layout worker: sends peers and links, and receives positions.

export interface ToForce {
  /** Initial positions, as a flat array of (x, y) pairs. */
  points?: Float32Array;
  /** A flat array of (from, to, weight) triples, where `from` and `to` are peer indices. */
  links?: Float32Array;
  /** A peer that is being dragged. */
  pin?: { index: number; x: number; y: number; held: boolean };
}

export interface FromForce {
  points: Float32Array;
  /** Whether the layout has stopped iterating. */
  resting: boolean;
}

/** Scale factor from world coordinates to the larger space that ForceAtlas2 works in. */
const SPREAD = 100;

export class Force {
  private readonly worker: Worker;

  constructor(points: Float32Array, moved: (points: Float32Array, resting: boolean) => void) {
    this.worker = new Worker(new URL("./force.worker.ts", import.meta.url), { type: "module" });
    this.worker.onmessage = (event: MessageEvent<FromForce>) =>
      moved(
        event.data.points.map((v) => v / SPREAD),
        event.data.resting,
      );
    this.post({ points: points.map((v) => v * SPREAD) });
  }

  private post(message: ToForce): void {
    this.worker.postMessage(message);
  }

  /** Sets the links that attract peers to each other. */
  link(links: Float32Array): void {
    this.post({ links });
  }

  /** Pins a dragged peer to a position, or releases it. */
  pin(index: number, x: number, y: number, held: boolean): void {
    this.post({ pin: { index, x: x * SPREAD, y: y * SPREAD, held } });
  }

  end(): void {
    this.worker.terminate();
  }
}

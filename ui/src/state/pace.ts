// Throttles seek requests to the rate at which the lab responds. The last request wins.

/** After this long without a response, the next request is sent anyway. */
const PATIENCE_MS = 400;

/** Sends one request at a time, and keeps only the newest of those that arrive meanwhile. */
export class Pace<Wanted> {
  private next: Wanted | undefined;
  private asked: Wanted | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly send: (wanted: Wanted) => void,
    /** Called when no request is in flight or queued. */
    private readonly settled: () => void,
  ) {}

  /** Sends a request, or queues it in place of the previously queued one. */
  want(wanted: Wanted): void {
    if (this.asked !== undefined) this.next = wanted;
    else this.ask(wanted);
  }

  private ask(wanted: Wanted): void {
    this.asked = wanted;
    this.send(wanted);
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.answered(), PATIENCE_MS);
  }

  /** Handles a response, then sends the queued request if it differs from the last one. */
  answered(): void {
    if (this.asked === undefined) return;
    clearTimeout(this.timer);
    const next = this.next;
    const other = next !== undefined && next !== this.asked;
    this.next = undefined;
    this.asked = undefined;
    if (other) this.ask(next);
    else this.settled();
  }

  /** Discards the queued request and stops waiting for a response. */
  forget(): void {
    clearTimeout(this.timer);
    this.next = undefined;
    this.asked = undefined;
  }
}

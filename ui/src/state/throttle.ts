// Throttles seek requests to the rate at which the lab responds. The last request wins.

/** After this long without a response, the next request is sent anyway. */
const TIMEOUT_MS = 400;

/** Keeps one request in flight and queues only the newest one behind it. */
export class RequestThrottle<Request> {
  private next: Request | undefined;
  private inFlight: Request | undefined;
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly send: (request: Request) => void,
    /** Called when no request is in flight or queued. */
    private readonly settled: () => void,
  ) {}

  /** Sends a request or, if one is in flight, replaces the queued request. */
  request(request: Request): void {
    if (this.inFlight !== undefined) this.next = request;
    else this.dispatch(request);
  }

  private dispatch(request: Request): void {
    this.inFlight = request;
    this.send(request);
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.onResponse(), TIMEOUT_MS);
  }

  /** Handles a response, then sends the queued request if it differs from the last one. */
  onResponse(): void {
    if (this.inFlight === undefined) return;
    clearTimeout(this.timer);
    const next = this.next;
    const other = next !== undefined && next !== this.inFlight;
    this.next = undefined;
    this.inFlight = undefined;
    if (other) this.dispatch(next);
    else this.settled();
  }

  /** Discards the queued request and stops waiting for a response. */
  cancel(): void {
    clearTimeout(this.timer);
    this.next = undefined;
    this.inFlight = undefined;
  }
}

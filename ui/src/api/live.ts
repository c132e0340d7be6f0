// WebSocket connection to one run, with automatic reconnection.

import type { ClientMessage, ServerMessage } from "./types";

export type ConnectionState = "connecting" | "open" | "lost" | "closed";

const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 4000;

/** The raw JSON of each message. Posting a string to a worker is much cheaper than cloning an object. */
export const rawJson = new WeakMap<ServerMessage, string>();

export interface Listener {
  onMessage(message: ServerMessage): void;
  onStateChange(line: ConnectionState): void;
  /** Whether all data has been received, in which case a closed connection is not an error. */
  complete(): boolean;
}

/** Streams a run's messages until closed. Each connection starts with a `Hello` message. */
export class LiveConnection {
  private socket: WebSocket | null = null;
  private retry_ms = RETRY_MS_MIN;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private closed = false;
  /** The last request made while disconnected. Each request supersedes the previous one. */
  private pendingRequest: ClientMessage | null = null;

  constructor(
    private readonly run: string,
    private readonly listener: Listener,
  ) {
    this.connect();
  }

  private connect(): void {
    const socket = new WebSocket(socketUrl(this.run));
    this.socket = socket;
    socket.onopen = () => {
      this.retry_ms = RETRY_MS_MIN;
      this.listener.onStateChange("open");
      if (this.pendingRequest) this.send(this.pendingRequest);
      this.pendingRequest = null;
    };
    socket.onmessage = (event) => {
      const text = String(event.data);
      const message = JSON.parse(text) as ServerMessage;
      rawJson.set(message, text);
      this.listener.onMessage(message);
    };
    socket.onclose = () => this.onClose();
  }

  private onClose(): void {
    this.socket = null;
    if (this.closed) return;
    if (this.listener.complete() && !this.pendingRequest) {
      this.listener.onStateChange("closed");
      return;
    }
    this.listener.onStateChange("lost");
    this.timer = setTimeout(() => this.connect(), this.retry_ms);
    this.retry_ms = Math.min(this.retry_ms * 2, RETRY_MS_MAX);
  }

  /** Sends a request, or defers it until the connection is open. */
  send(request: ClientMessage): void {
    if (this.closed) return;
    if (this.socket?.readyState === WebSocket.OPEN) {
      this.socket.send(JSON.stringify(request));
      return;
    }
    this.pendingRequest = request;
    // The lab closed the connection after its last frame, so reconnect to send the request.
    if (this.socket === null && this.listener.complete()) {
      clearTimeout(this.timer);
      this.connect();
    }
  }

  /** Closes the connection and stops reconnecting. */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    clearTimeout(this.timer);
    this.socket?.close();
    this.listener.onStateChange("closed");
  }
}

function socketUrl(run: string): URL {
  const url = new URL(`/api/runs/${encodeURIComponent(run)}/live`, location.href);
  url.protocol = url.protocol === "https:" ? "wss:" : "ws:";
  url.hash = "";
  return url;
}

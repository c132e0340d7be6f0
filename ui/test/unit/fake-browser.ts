// A minimal fake browser for rendering components. It keeps an element tree and draws nothing.

import { vi } from "vitest";

/** An element or a text node. */
class Element {
  parentNode: Element | null = null;
  readonly childNodes: Element[] = [];
  readonly attributes = new Map<string, string>();
  readonly style = {};

  constructor(
    readonly localName: string,
    public data = "",
  ) {}

  get firstChild(): Element | null {
    return this.childNodes[0] ?? null;
  }

  get nextSibling(): Element | null {
    const all = this.parentNode?.childNodes ?? [];
    return all[all.indexOf(this) + 1] ?? null;
  }

  insertBefore(child: Element, next: Element | null): void {
    child.parentNode?.removeChild(child);
    child.parentNode = this;
    const at = next ? this.childNodes.indexOf(next) : this.childNodes.length;
    this.childNodes.splice(at, 0, child);
  }

  removeChild(child: Element): void {
    this.childNodes.splice(this.childNodes.indexOf(child), 1);
    child.parentNode = null;
  }

  setAttribute(name: string, value: unknown): void {
    this.attributes.set(name, String(value));
  }

  removeAttribute(name: string): void {
    this.attributes.delete(name);
  }

  addEventListener(): void {}

  byTestId(name: string): Element | undefined {
    if (this.attributes.get("data-testid") === name) return this;
    for (const child of this.childNodes) {
      const found = child.byTestId(name);
      if (found) return found;
    }
    return undefined;
  }
}

/** The lab's end of a WebSocket that the page has opened. */
export class Socket {
  static last: Socket | undefined;
  onmessage: ((message: { data: string }) => void) | undefined;

  constructor() {
    Socket.last = this;
  }

  /** Delivers a message to the page and waits for it to re-render. */
  async deliver(message: unknown): Promise<void> {
    this.onmessage?.({ data: JSON.stringify(message) });
    // Wait several event loop turns, because under load a single long timer could fire before the redraw.
    for (let turn = 0; turn < 10; turn++) await new Promise((done) => setTimeout(done, 2));
  }

  close(): void {}
}

/** Stubs the browser globals and returns the body element. Import components only after calling it. */
export function stubBrowser(responses: Record<string, unknown>): Element {
  vi.stubGlobal("document", {
    createElement: (name: string) => new Element(name),
    createElementNS: (_: string, name: string) => new Element(name),
    createTextNode: (text: string) => new Element("#text", text),
  });
  vi.stubGlobal("location", new URL("http://127.0.0.1/"));
  vi.stubGlobal("matchMedia", () => ({ matches: false, addEventListener() {} }));
  vi.stubGlobal("requestAnimationFrame", (draw: () => void) => setTimeout(draw, 0));
  vi.stubGlobal("cancelAnimationFrame", clearTimeout);
  vi.stubGlobal("WebSocket", Socket);
  vi.stubGlobal("fetch", async (path: string) => Response.json(responses[path]));
  return new Element("body");
}

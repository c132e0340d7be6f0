// As much of a browser as a component needs to be put on a page: elements are kept, nothing is drawn.

import { vi } from "vitest";

/** An element or a text, with its place in the tree. */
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

  /** The first element in it that tests look for by this name. */
  named(name: string): Element | undefined {
    if (this.attributes.get("data-testid") === name) return this;
    for (const child of this.childNodes) {
      const found = child.named(name);
      if (found) return found;
    }
    return undefined;
  }
}

/** The lab's end of a WebSocket that a page has opened. */
export class Socket {
  static last: Socket | undefined;
  onmessage: ((message: { data: string }) => void) | undefined;

  constructor() {
    Socket.last = this;
  }

  /** Tells the page something, and lets it draw. */
  async say(word: unknown): Promise<void> {
    this.onmessage?.({ data: JSON.stringify(word) });
    // Several turns of the event loop rather than one long timer, which load could let overtake a redraw.
    for (let turn = 0; turn < 10; turn++) await new Promise((done) => setTimeout(done, 2));
  }

  close(): void {}
}

/** Makes the page's surroundings; components are to be imported afterwards. Returns where to put them. */
export function setStage(answers: Record<string, unknown>): Element {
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
  vi.stubGlobal("fetch", async (path: string) => Response.json(answers[path]));
  return new Element("body");
}

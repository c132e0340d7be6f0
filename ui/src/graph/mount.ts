// Attaches a viewport to the DOM, and draws its frames on a canvas that fills the host element.

import type { Viewport } from "./viewport";
import type { Report } from "./worker-messages";

export interface MountListener {
  /** Called when the camera or the layout changes. */
  moved(): void;
  report(report: Report): void;
}

/** Displays a viewport until the returned function is called. */
export function mount(
  viewport: Viewport,
  host: HTMLElement,
  canvas: HTMLCanvasElement,
  listener: MountListener,
): () => void {
  const context = canvas.getContext("bitmaprenderer");
  viewport.attach({
    show: (bitmap, transform) => {
      context?.transferFromImageBitmap(bitmap);
      canvas.style.transform = transform;
    },
    moved: (transform) => {
      canvas.style.transform = transform;
      listener.moved();
    },
    report: listener.report,
  });
  const watch = new ResizeObserver(([entry]) => {
    if (entry) viewport.resize(entry.contentRect.width, entry.contentRect.height);
  });
  watch.observe(host);
  return () => {
    watch.disconnect();
    viewport.detach();
  };
}

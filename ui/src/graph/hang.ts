// Mounts a viewport on the page: its frames go to a canvas that fills the host element.

import type { Stage } from "./stage";
import type { Report } from "./talk";

export interface HangListener {
  /** Called when the camera or the layout changes. */
  moved(): void;
  report(report: Report): void;
}

/** Displays a viewport until the returned function is called. */
export function hang(
  stage: Stage,
  host: HTMLElement,
  canvas: HTMLCanvasElement,
  listener: HangListener,
): () => void {
  const sheet = canvas.getContext("bitmaprenderer");
  stage.attach({
    show: (bitmap, transform) => {
      sheet?.transferFromImageBitmap(bitmap);
      canvas.style.transform = transform;
    },
    moved: (transform) => {
      canvas.style.transform = transform;
      listener.moved();
    },
    report: listener.report,
  });
  const watch = new ResizeObserver(([entry]) => {
    if (entry) stage.resize(entry.contentRect.width, entry.contentRect.height);
  });
  watch.observe(host);
  return () => {
    watch.disconnect();
    stage.detach();
  };
}

// Exports plots as SVG and PNG files.

import type { Curve } from "./model";

/** Exports are meant for print, so they always use the light theme's colours. */
const LIGHT: Record<string, string> = {
  paper: "#fbfaf7",
  surface: "#ffffff",
  line: "#e3dfd6",
  ink: "#1d1f21",
  quiet: "#6b6760",
  accent: "#0b6e99",
  low: "#c2412d",
  middle: "#d9a441",
  high: "#2f8f5b",
  violation: "#b00058",
};

const FONT = "system-ui, -apple-system, 'Segoe UI', 'Noto Sans', sans-serif";

const TITLE_HEIGHT = 28;
const LEGEND_ROW_HEIGHT = 16;

function element(name: string, attributes: Record<string, string | number>, text = ""): Element {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, String(value));
  made.textContent = text;
  return made;
}

/** Returns a plot with its title and legend, as an SVG file that needs no style sheet. */
export function standalone(plot: SVGSVGElement, title: string, legend: readonly Curve[]): Blob {
  const { width, height: plotHeight } = plot.viewBox.baseVal;
  const height = TITLE_HEIGHT + plotHeight + LEGEND_ROW_HEIGHT * legend.length + 8;
  const viewBox = `0 0 ${width} ${height}`;
  const svg = element("svg", { width, height, viewBox, "font-family": FONT, "font-size": 11 });
  const drawing = element("g", { transform: `translate(0 ${TITLE_HEIGHT})` });
  drawing.append(...plot.cloneNode(true).childNodes);
  for (const part of drawing.querySelectorAll("[data-screen]")) part.remove();
  svg.append(
    element("title", {}, title),
    element("rect", { width, height, fill: "#ffffff" }),
    element("text", { x: 12, y: 20, "font-size": 14, "font-weight": 600 }, title),
    drawing,
  );
  for (const [row, { name, color, dash }] of legend.entries()) {
    const y = TITLE_HEIGHT + plotHeight + LEGEND_ROW_HEIGHT * (row + 0.5);
    const stroke = { stroke: color, "stroke-width": 2, "stroke-dasharray": dash ?? "none" };
    svg.append(element("line", { x1: 12, x2: 30, y1: y, y2: y, ...stroke }));
    svg.append(element("text", { x: 36, y: y + 4 }, name));
  }
  const text = new XMLSerializer()
    .serializeToString(svg)
    .replace(/var\(--([a-z-]+)\)/g, (whole, token: string) => LIGHT[token] ?? whole);
  return new Blob([text], { type: "image/svg+xml" });
}

/** Renders an SVG to a PNG at twice its size. */
export async function raster(svg: Blob): Promise<Blob> {
  const address = URL.createObjectURL(svg);
  try {
    const image = new Image();
    image.src = address;
    await image.decode();
    const canvas = new OffscreenCanvas(image.width * 2, image.height * 2);
    const context = canvas.getContext("2d");
    if (!context) throw new Error("this browser does not support 2D canvas");
    context.drawImage(image, 0, 0, canvas.width, canvas.height);
    return await canvas.convertToBlob({ type: "image/png" });
  } finally {
    URL.revokeObjectURL(address);
  }
}

/** Derives a file name of letters, digits and hyphens from a title. */
export function fileName(title: string, extension: string): string {
  const plain = title
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-|-$/g, "");
  return `${plain || "plot"}.${extension}`;
}

export function download(content: Blob, name: string): void {
  const address = URL.createObjectURL(content);
  const link = document.createElement("a");
  link.href = address;
  link.download = name;
  link.click();
  // Give the browser time to start the download.
  setTimeout(() => URL.revokeObjectURL(address), 1000);
}

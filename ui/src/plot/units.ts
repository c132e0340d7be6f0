// Formats plot values with their units, consistently across axes, legends and exports.

import { bytes, count, percent, rate, significant, span } from "../text/format";

/** Formats a value with its unit. An unrecognized unit is appended to the number. */
export function inUnit(value: number, unit: string): string {
  switch (unit) {
    case "s":
      return value < 0 ? `-${span(-value)}` : span(value);
    case "B":
    case "bytes":
      return bytes(value);
    case "B/s":
      return `${bytes(value)}/s`;
    case "share":
      return percent(value);
    case "%":
      return `${significant(value)} %`;
    case "1/s":
      return rate(value);
    case "":
      return count(value);
    default:
      return `${count(value)} ${unit}`;
  }
}

/** Strips trailing zeros: "0.200 s" becomes "0.2 s", and "15.0 k" becomes "15 k". */
function short(text: string): string {
  return text.replace(/(\.\d*?)0+(?=\s|$)/, "$1").replace(/\.(?=\s|$)/, "");
}

/** Formats a tick label. Units not handled here appear in the axis title. */
export function onAxis(value: number, unit: string): string {
  if (value === 0) return "0";
  if (unit === "s") return short(span(value));
  if (unit === "share") return percent(value);
  if (unit === "bytes" || unit === "B" || unit === "B/s") return short(bytes(value));
  return short(count(value));
}

/** Units that are already evident from the tick labels or the plot's title. */
const IMPLIED_UNITS = new Set(["s", "bytes", "B", "B/s", "1/s", "share", "%", ""]);

export function axisTitle(unit: string): string {
  return IMPLIED_UNITS.has(unit) ? "" : unit;
}

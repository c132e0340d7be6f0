// Formats numbers for display with SI prefixes, units, three significant digits and predictable widths.

const PREFIXES = ["", "k", "M", "G", "T", "P"];

/** Formats to three significant digits without an exponent: 0.42 gives "0.420". */
export function significant(value: number, digits = 3): string {
  if (value === 0) return "0";
  const rounded = Number(value.toPrecision(digits));
  const whole = Math.floor(Math.log10(Math.abs(rounded)) + 1e-12) + 1;
  return rounded.toFixed(Math.max(0, Math.min(6, digits - whole)));
}

function scaled(value: number): [string, string] {
  let size = Math.abs(value);
  let step = 0;
  // Switch prefixes at 999.5, which would otherwise be displayed as 1000.
  while (size >= 999.5 && step < PREFIXES.length - 1) {
    size /= 1000;
    step += 1;
  }
  const sign = value < 0 ? "-" : "";
  return [sign + (step === 0 ? plain(size) : significant(size)), PREFIXES[step] ?? ""];
}

function plain(size: number): string {
  return Number.isInteger(size) ? String(size) : significant(size);
}

/** Formats a count: 999, 1.20 k, 34.0 M. */
export function count(value: number): string {
  const [digits, prefix] = scaled(value);
  return prefix ? `${digits} ${prefix}` : digits;
}

// Created once, because building a formatter per number would dominate the rendering time.
const GROUPED = new Intl.NumberFormat("en-US", { maximumFractionDigits: 3 });

/** Formats an exact count with thousands separators: 1,000,000. */
export function exact(value: number): string {
  return GROUPED.format(value);
}

/** Formats a size in bytes: 512 B, 1.20 kB. */
export function bytes(value: number): string {
  const [digits, prefix] = scaled(value);
  return `${digits} ${prefix}B`;
}

/** Formats a rate: 1.20 k/s. */
export function rate(value: number): string {
  const [digits, prefix] = scaled(value);
  return `${digits}${prefix ? ` ${prefix}` : ""}/s`;
}

/** Formats a duration: 420 µs, 12.3 ms, 0.420 s, 73.1 s, 2 min 03 s, 1 h 02 min. */
export function span(seconds: number): string {
  if (seconds === 0) return "0 s";
  // Switch units just below 1 ms, so that 0.9999 ms is not displayed as 1000 µs.
  if (seconds < 0.9995e-3) return `${significant(seconds * 1e6)} µs`;
  if (seconds < 0.1) return `${significant(seconds * 1e3)} ms`;
  if (seconds < 100) return `${significant(seconds)} s`;
  const whole = Math.round(seconds);
  const two = (n: number) => String(n).padStart(2, "0");
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${two(whole % 60)} s`;
  return `${Math.floor(whole / 3600)} h ${two(Math.floor((whole % 3600) / 60))} min`;
}

/** Formats a time for the header's fixed-width clock: 00:07.3. */
export function clock(seconds: number): string {
  const tenths = Math.floor(seconds * 10 + 1e-6);
  const two = (n: number) => String(n).padStart(2, "0");
  const hours = Math.floor(tenths / 36000);
  const minutes = Math.floor((tenths % 36000) / 600);
  const rest = tenths % 600;
  return `${hours ? `${hours}:` : ""}${two(minutes)}:${two(Math.floor(rest / 10))}.${rest % 10}`;
}

/** Formats a log timestamp as seconds with six decimals, so that columns align. */
export function formatLogTime(seconds: number): string {
  return seconds.toFixed(6);
}

/** Formats a percentage, rounding down so that 100 % means complete. */
export function percent(share: number): string {
  const rounded = Math.floor(share * 1000 + 1e-9) / 10;
  return `${share >= 1 ? 100 : rounded >= 10 ? Math.floor(rounded) : rounded} %`;
}

/** Formats a count with its noun: "1 peer", "2 peers". Pass `many` for an irregular plural. */
export function plural(n: number, noun: string, many = `${noun}s`): string {
  return `${exact(n)} ${n === 1 ? noun : many}`;
}

/** Formats a part of a total: "3 of 10 peers", "1 of 1 peer", or "no peers" instead of "0 of 0 peers". */
export function outOf(part: number, total: number, noun: string): string {
  return part === 0 && total === 0 ? `no ${noun}s` : `${exact(part)} of ${plural(total, noun)}`;
}

/** Quotes a protocol-supplied name, which can be arbitrary text, for use in a sentence. */
export function quoted(name: string): string {
  return name.trim() === "" ? "(unnamed)" : `"${name}"`;
}

/** Whether `text` equals `name` or starts with it as a whole word, as `Retry(3)` does with `Retry`. */
export function startsWithName(text: string, name: string): boolean {
  return text.startsWith(name) && !/^[\p{L}\p{N}_]/u.test(text.slice(name.length));
}

/** Joins a name and a text, skipping empty parts. Omits the name if the text starts with it. */
export function nameAndText(name: string, text: string, separator: string): string {
  return startsWithName(text, name) ? text : [name, text].filter(Boolean).join(separator);
}

/** Formats a timestamp as a time of day, with the date unless it is today. */
export function formatDateTime(rfc3339: string, now = new Date()): string {
  const at = new Date(rfc3339);
  if (Number.isNaN(at.getTime())) return rfc3339;
  const time = at.toLocaleTimeString("en-GB", {
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
  });
  if (at.toDateString() === now.toDateString()) return time;
  return `${at.toLocaleDateString("en-GB", { day: "numeric", month: "short", year: "numeric" })}, ${time}`;
}

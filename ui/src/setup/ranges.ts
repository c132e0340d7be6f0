// Parses seed ranges (1..100) and value lists (10, 20, 50).

import type { Param, Value } from "../api/types";

/** Parses "1..100" or "7" into the first and last seed, or returns an error. */
export function seedRange(
  text: string,
): { seeds: [number, number]; count: number } | { problem: string } {
  const parts = /^\s*(\d{1,15})\s*(?:(?:\.\.|-|–)\s*(\d{1,15}))?\s*$/.exec(text);
  const first = Number(parts?.[1]);
  const last = Number(parts?.[2] ?? parts?.[1]);
  if (!parts) return { problem: "seeds: expected a range, for example 1..100" };
  if (last < first)
    return { problem: `seeds: ${last} is less than ${first}; write ${last}..${first}` };
  return { seeds: [first, last], count: last - first + 1 };
}

/** Parses a comma-separated list of values for a parameter, or returns an error. */
export function listedPoints(
  param: Param,
  text: string,
): { points: Value[] } | { problem: string } {
  const parts = text.split(",").map((part) => part.trim());
  if (parts.includes("")) return { problem: "values: expected a list, for example 10, 20, 50" };
  if (param.kind === "flag") {
    const invalid = parts.find((part) => part !== "true" && part !== "false");
    if (invalid) return { problem: `values: "${invalid}" is neither true nor false` };
    return { points: parts.map((part) => part === "true") };
  }
  if (param.kind === "choice") {
    const invalid = parts.find((part) => !(param.choices ?? []).includes(part));
    if (invalid)
      return { problem: `values: "${invalid}" is not one of ${(param.choices ?? []).join(", ")}` };
    return { points: parts };
  }
  if (param.kind !== "count" && param.kind !== "number") return { points: parts };
  const invalid = parts.find((part) => !Number.isFinite(Number(part)));
  if (invalid !== undefined) return { problem: `values: "${invalid}" is not a number` };
  return { points: parts.map(Number) };
}

// Parses, formats and extends the list of peers shown as rows in the space-time diagram.

import { plural } from "../text/format";

export const ROWS_MAX = 400;

/** Parses a list such as "1-5, 8". Returns null if it is empty, or an error that names the invalid part. */
export function parsePeers(text: string, last: number): number[] | null | Error {
  const peers = new Set<number>();
  for (const part of text.split(/[,\s]+/).filter(Boolean)) {
    const range = /^(\d+)(?:-(\d+))?$/.exec(part);
    const [from, to] = [Number(range?.[1]), Number(range?.[2] ?? range?.[1])];
    if (!range || from < 1 || to < from)
      return new Error(`"${part}" is not a peer: enter numbers and ranges, such as 1-5, 8`);
    if (to > last) return new Error(`there is no peer ${to}: this run has ${plural(last, "peer")}`);
    for (let peer = from; peer <= to; peer++) {
      peers.add(peer);
      if (peers.size > ROWS_MAX) return new Error(`too many peers: select at most ${ROWS_MAX}`);
    }
  }
  return peers.size > 0 ? [...peers] : null;
}

/** Formats a list of peers, writing three or more consecutive numbers as a range. */
export function formatPeers(peers: readonly number[]): string {
  const parts: string[] = [];
  for (let i = 0; i < peers.length;) {
    let end = i;
    while (peers[end + 1] === (peers[end] ?? 0) + 1) end += 1;
    if (end - i >= 2) parts.push(`${peers[i]}-${peers[end]}`);
    else for (let k = i; k <= end; k++) parts.push(String(peers[k]));
    i = end + 1;
  }
  return parts.join(", ");
}

/** Appends the peers that do not have a row yet. */
export function joined(rows: readonly number[], more: readonly number[]): number[] {
  const known = new Set(rows);
  return [...rows, ...more.filter((peer) => peer > 0 && !known.has(peer))].slice(0, ROWS_MAX);
}

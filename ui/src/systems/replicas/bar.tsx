// A replica's progress bar for one update stream. Executed updates are drawn solid, updates that
// were only received are hatched, and missing ones are left empty.

import { exact } from "../../text/format";
import type { Cell } from "./model";

/** Maximum number of updates drawn as separate segments. More would look like hatching. */
const SEGMENTS_MAX = 12;

interface Props {
  cell: Cell;
  most: number;
  label: string;
  /** The stream's name, if there is no column header for it. */
  name?: string | undefined;
}

export function ReplicaBar({ cell, most, label, name }: Props) {
  const share = (count: number) => (most > 0 ? `${(100 * count) / most}%` : "0%");
  const missing = most - cell.held;
  const missingText = missing > 0 ? `−${exact(missing)}` : "";
  return (
    <div class="replica-cell" title={label}>
      {name && (
        <span class="replica-short" aria-hidden="true">
          <span class="quiet">{name}</span>
          {missingText ? (
            <span class="replica-lack number">{missingText}</span>
          ) : (
            <span class="number">{exact(most)}</span>
          )}
        </span>
      )}
      <div
        class="replica-bar"
        role="img"
        aria-label={label}
        data-fields={most > 0 && most <= SEGMENTS_MAX}
        style={{ "--fields": most }}
      >
        <i class="held" style={{ width: share(cell.held) }} />
        <i class="executed" style={{ width: share(cell.executed) }} />
      </div>
      {!name && (
        <span class="replica-counts number" aria-hidden="true">
          {exact(cell.held)}
          <span class="quiet">/{exact(most)}</span>
          <span class="replica-lack">{missingText}</span>
        </span>
      )}
    </div>
  );
}

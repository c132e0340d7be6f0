// A host's output, merged with the faults. It follows the cursor, and a click on a line moves the cursor.

import { useMemo, useState } from "preact/hooks";
import type { OutputLine } from "../api/hosts";
import { VirtualList } from "../frame/virtual-list";
import { withHostNames } from "../model/hosts";
import type { RunModel } from "../model/run";
import { cursor, seekEvent } from "../state/cursor";
import { formatLogTime } from "../text/format";
import { countUpTo, filtered, printable } from "./lines";
import { useOutput } from "./load";

const ROW_PX = 22;
/** A row has at most this many characters, which is more than any screen shows. */
const ROW_CHARACTERS_MAX = 1000;

export function HostLog({
  model,
  peer,
  filter,
}: {
  model: RunModel;
  peer: number;
  filter: string;
}) {
  const { value: output, error } = useOutput(model.run.id, peer);
  const lines = useMemo(() => filtered(output?.lines ?? [], filter), [output, filter]);
  const hasOutput = useMemo(() => lines.some((line) => line.kind === "output"), [lines]);
  const [clicked, setClicked] = useState<OutputLine | null>(null);
  // The cursor alone cannot tell the lines of one event apart.
  const chosen = clicked?.event === cursor.value?.event?.id ? clicked : null;
  const chosenIndex = chosen ? lines.indexOf(chosen) : -1;
  const current = chosenIndex >= 0 ? chosenIndex : countUpTo(lines, cursor.value) - 1;
  const textOf = ({ kind, text }: OutputLine) =>
    printable(kind === "output" ? text : withHostNames(model, text));
  const row = (index: number) => {
    const line = lines[index];
    if (!line) return null;
    const choose = () => {
      setClicked(line);
      seekEvent(line.event);
    };
    return (
      <li key={index}>
        <button
          type="button"
          class="log-line host-line"
          data-kind={line.kind}
          data-future={index > current}
          aria-current={index === current}
          onClick={choose}
        >
          <span class="number quiet">{formatLogTime(line.t)}</span>
          <span class="log-text">
            {textOf({ ...line, text: line.text.slice(0, ROW_CHARACTERS_MAX) })}
          </span>
        </button>
      </li>
    );
  };
  return (
    <>
      {[error, ...(output?.notes ?? [])].filter(Boolean).map((note) => (
        <p class="notice" role="alert" key={note}>
          {note}
        </p>
      ))}
      {!hasOutput && !error && (
        <p class="host-remark quiet">{output ? emptySentence(filter) : "Reading the recording…"}</p>
      )}
      <VirtualList
        key={filter}
        count={lines.length}
        height={ROW_PX}
        label="Output"
        testid="host-log"
        revealed={current}
        row={row}
      />
      {chosen?.kind === "output" && (
        <pre class="host-whole-line" data-testid="host-line">
          {textOf(chosen)}
        </pre>
      )}
    </>
  );
}

function emptySentence(filter: string): string {
  return filter ? "No output matches this filter." : "This host has printed nothing.";
}

// The search box for text or a pattern, with a list of examples.

import { useEffect, useRef, useState } from "preact/hooks";
import { route } from "../state/route";
import { EXAMPLES } from "./query";
import { find, nextResult, search } from "./state";

/** ID of the element that the search shortcut focuses. */
export const SEARCH_ID = "search";

export function SearchBox() {
  const query = route.value.at === "run" ? route.value.find : null;
  const [text, setText] = useState(query ?? "");
  const [open, setOpen] = useState(false);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => setText(query ?? ""), [query]);
  const now = search.value;
  const submit = (queryText: string) => {
    setText(queryText);
    setOpen(false);
    find(queryText);
  };
  return (
    <search class="search">
      <input
        ref={input}
        type="search"
        id={SEARCH_ID}
        data-testid="search"
        placeholder="Search: sent push, or a then b within 2s ( / )"
        aria-label="Search the trace for text or a two-event pattern"
        aria-describedby="search-said"
        aria-invalid={now?.error ? true : undefined}
        autocomplete="off"
        spellcheck={false}
        value={text}
        onFocus={() => setOpen(true)}
        onBlur={() => setOpen(false)}
        onInput={(event) => {
          setText(event.currentTarget.value);
          if (event.currentTarget.value === "") find("");
        }}
        onKeyDown={(event) => {
          if (event.key === "Enter" && text.trim() === query && !now?.error)
            nextResult(event.shiftKey ? -1 : 1);
          else if (event.key === "Enter") submit(text);
          else if (event.key === "Escape") {
            if (text) submit("");
            input.current?.blur();
          } else return;
          event.preventDefault();
          event.stopPropagation();
        }}
      />
      {open && !query && <Examples submit={submit} />}
      {now?.error && (
        <p class="search-error" id="search-said" role="alert" data-testid="search-error">
          {now.error.column !== null && (
            <code aria-hidden="true">{pointAt(now.text, now.error.column)}</code>
          )}
          {now.error.sentence}
        </p>
      )}
    </search>
  );
}

/** Inserts a marker at the column of a syntax error. */
function pointAt(text: string, column: number): string {
  return `${text.slice(0, Math.max(0, column - 1))}▸${text.slice(Math.max(0, column - 1))}`;
}

function Examples({ submit }: { submit: (text: string) => void }) {
  return (
    <div class="search-examples" data-testid="search-examples">
      <p class="quiet">Examples</p>
      <ul>
        {EXAMPLES.map(([queryText, description]) => (
          <li key={queryText}>
            <button
              type="button"
              // Act on pointer down, because the examples disappear when the box loses focus.
              onPointerDown={(event) => {
                event.preventDefault();
                submit(queryText);
              }}
              onClick={() => submit(queryText)}
            >
              <code>{queryText}</code>
              <span class="quiet">{description}</span>
            </button>
          </li>
        ))}
      </ul>
    </div>
  );
}

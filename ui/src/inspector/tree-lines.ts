// Flattens a peer's state tree into lines, marking the values that the last event changed.

import type { Tree } from "../api/recording";

export interface TreeLine {
  path: string;
  depth: number;
  name: string;
  /** The value, or a summary of the children. */
  text: string;
  /** Whether the node can be expanded. */
  inner: boolean;
  open: boolean;
  /** Whether the last event changed this node or a descendant. */
  changed: boolean;
  /** The previous value, if it changed. */
  before: string | null;
}

export const LINES_MAX = 400;

/** Maximum length of a collapsed struct's summary. */
const BRIEF_MAX = 48;

function children(of: Tree): [string, Tree][] {
  if (of.type === "struct") return of.fields;
  if (of.type === "map") return of.entries;
  if (of.type === "list") return of.items.map((item, i) => [String(i), item]);
  return [];
}

function hidden(of: Tree): number {
  return of.type === "map" || of.type === "list" ? of.more : 0;
}

/** Returns whether a list is short enough to show on its parent's line. */
function isInline(of: Tree): boolean {
  if (of.type !== "list" || of.items.length + of.more > 6) return false;
  return of.items.every((item) => item.type === "leaf");
}

/** Summarizes a value in one line. */
export function brief(of: Tree): string {
  if (of.type === "leaf") return of.text;
  const inside = children(of);
  if (of.type === "struct") {
    const fields = inside.map(
      ([name, item]) => `${/^\d/.test(name) ? "" : `${name} `}${brief(item)}`,
    );
    const all = fields.join(", ");
    const text = all.length > BRIEF_MAX ? `${all.slice(0, BRIEF_MAX)}…` : all;
    return of.name && text ? `${of.name}(${text})` : of.name || text;
  }
  const many = inside.length + hidden(of);
  if (many === 0) return of.type === "map" ? "{}" : "[]";
  if (isInline(of)) return `[${inside.map(([, i]) => brief(i)).join(", ")}]`;
  return of.type === "map" ? `{${many}}` : `[${many}]`;
}

function isInner(of: Tree): boolean {
  return of.type !== "leaf" && children(of).length > 0;
}

const join = (path: string, name: string) => (path ? `${path}.${name}` : name);

function has(changed: ReadonlySet<string>, path: string): boolean {
  if (changed.has(path)) return true;
  for (const one of changed) if (one.startsWith(`${path}.`)) return true;
  return false;
}

/** Returns whether a node is expanded. Changed nodes and small, shallow ones start open. */
function isOpen(
  of: Tree,
  path: string,
  depth: number,
  choice: boolean | undefined,
  hasChange: boolean,
) {
  if (choice !== undefined) return choice;
  if (hasChange && path) return true;
  return depth < 2 && !isInline(of) && children(of).length <= 8;
}

/** Returns the visible lines of a state tree. `choices` holds the paths that the user has expanded or collapsed. */
export function treeLines(
  state: Tree,
  before: Tree | null,
  changedPaths: readonly string[],
  choices: ReadonlyMap<string, boolean>,
): { lines: TreeLine[]; more: number } {
  const changed = new Set(changedPaths);
  const lines: TreeLine[] = [];
  let more = 0;
  const visit = (of: Tree, was: Tree | null, path: string, depth: number) => {
    const then = new Map(was ? children(was) : []);
    for (const [name, item] of children(of)) {
      if (lines.length >= LINES_MAX) {
        more += 1;
        continue;
      }
      const at = join(path, name);
      const old = then.get(name) ?? null;
      const hasChange = has(changed, at);
      const inner = isInner(item);
      const open = inner && isOpen(item, at, depth, choices.get(at), hasChange);
      lines.push({
        path: at,
        depth,
        name,
        text: open && item.type === "struct" ? item.name : brief(item),
        inner,
        open,
        changed: hasChange,
        before: hasChange && !inner && old ? brief(old) : null,
      });
      if (open) visit(item, old, at, depth + 1);
    }
    more += hidden(of);
  };
  if (state.type === "leaf") {
    const hasChange = changed.size > 0;
    const was = hasChange && before ? brief(before) : null;
    lines.push({
      ...{ path: "", depth: 0, name: "state", text: state.text, inner: false, open: false },
      ...{ changed: hasChange, before: was },
    });
  } else visit(state, before, "", 0);
  return { lines, more };
}

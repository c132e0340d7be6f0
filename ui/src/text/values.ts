// Formats Rust `Debug` output for display: `Got { call: 3, result: Ok(Some("x")) }` becomes `Got: call 3, result "x"`.
// The text may be truncated anywhere.

const TOKEN = /"(?:\\.|[^"\\])*"?|[A-Za-z_]\w*(?: \{ |\(|: )?| \}|./gsu;

/** Matches the `Debug` output of a struct or enum variant, but not JSON or prose. */
const IS_DEBUG = /^[A-Z]\w*(?: \{\s|\()/;

export function formatDebugText(text: string): string {
  if (!IS_DEBUG.test(text)) return text;
  // Join pretty-printed output into one line. This is safe because strings never span lines.
  const line = text
    .replace(/,\n *([)\]])/g, "$1")
    .replace(/,\n *\}/g, " }")
    .replace(/([([])\n */g, "$1")
    .replace(/\n */g, " ");
  /** The closing text for each open bracket. */
  const closers: string[] = [];
  let out = "";
  for (const [token] of line.matchAll(TOKEN)) {
    const [, name, opens] = /^(\w+)( \{ |\()$/.exec(token) ?? [];
    if (name && opens) {
      // Omit brackets around the outermost type names.
      const isOuter = closers.every((closer) => closer === "") && !/[,:]/.test(out);
      const isWrapper = name === "Some" || name === "Ok";
      const plain = opens === "(" ? `${name} ` : `${name}: `;
      out += isWrapper ? "" : name === "Err" ? "error " : isOuter ? plain : `${name}(`;
      closers.push(isWrapper || isOuter || name === "Err" ? "" : ")");
    } else if (token === "(" || token === "[") {
      out += token;
      closers.push(token === "(" ? ")" : "]");
    } else if (token === ")" || token === "]" || token === " }") out += closers.pop() ?? token;
    else if (token === "None") out += "none";
    else out += /^\w+: $/.test(token) ? `${token.slice(0, -2).replaceAll("_", " ")} ` : token;
  }
  return out;
}

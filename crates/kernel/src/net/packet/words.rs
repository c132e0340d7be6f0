//! Finds the words in a message, so that an explanation shows `SADD set 61` or a whole SQL statement.

/// Shorter runs of printable bytes are mostly lengths and tags. strings(1) has the same default.
const RUN_BYTES_MIN: usize = 4;

/// Compressed and encrypted bytes have printable runs by chance. Those are less than this part of them.
const TEXT_SHARE_MIN: f64 = 0.25;

const SHOWN_BYTES_MAX: usize = 1_000;

/// Returns the words of a message in backticks, unless it has none, or its text says as much.
pub(super) fn of(data: &[u8], is_text: bool) -> Option<String> {
    let words = if is_text { of_redis(str::from_utf8(data).ok()?)? } else { of_binary(data)? };
    let shown = &words[..words.floor_char_boundary(SHOWN_BYTES_MAX)];
    Some(format!("`{shown}{}`", if shown.len() < words.len() { "…" } else { "" }))
}

/// Reads a message of Redis's serialization protocol (RESP), and leaves out its lengths.
fn of_redis(text: &str) -> Option<String> {
    let line = text.strip_suffix("\r\n").filter(|line| !line.contains(char::is_control));
    if let Some(reply) = line.filter(|line| line.starts_with(['+', '-', ':'])) {
        return Some(reply.into());
    }
    let is_length =
        |line: &&str| line.strip_prefix(['*', '~', '%', '$']).is_some_and(|digits| digits.parse::<u32>().is_ok());
    let mut lines = text.strip_suffix("\r\n")?.split("\r\n").peekable();
    lines.peek().filter(|first| is_length(first))?;
    let mut words = Vec::new();
    while let Some(line) = lines.next() {
        // A bulk string may itself look like a length.
        let word = if line.starts_with('$') && is_length(&line) {
            lines.next()
        } else {
            Some(line).filter(|it| !is_length(it))
        };
        words.extend(word.map(|word| word.replace(char::is_control, " ")));
    }
    Some(words.join(" ")).filter(|words| !words.is_empty())
}

fn of_binary(data: &[u8]) -> Option<String> {
    let runs = data.split(|byte| !byte.is_ascii_graphic() && !b" \n\t".contains(byte));
    let runs = Vec::from_iter(runs.filter(|run| run.len() >= RUN_BYTES_MIN).map(String::from_utf8_lossy));
    let bytes: usize = runs.iter().map(|run| run.len()).sum();
    let words = || Vec::from_iter(runs.join(" … ").split_whitespace()).join(" ");
    (bytes > 0 && bytes as f64 >= TEXT_SHARE_MIN * data.len() as f64).then(words)
}

#[test]
fn commands_and_statements_are_shown_whole() {
    assert_eq!(of(b"*3\r\n$4\r\nSADD\r\n$2\r\n$1\r\n$2\r\n61\r\n", true).as_deref(), Some("`SADD $1 61`"));
    let statement = "INSERT INTO flags VALUES (1) ON CONFLICT DO NOTHING";
    assert_eq!(of(format!("Q\0\0\0\x08{statement}\0").as_bytes(), false), Some(format!("`{statement}`")));
    assert_eq!([of(b"* a list\r\n", true), of(b"\0\x01ab\xff", false)], [None, None]);
}

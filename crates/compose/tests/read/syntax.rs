//! Scalars, variables, env files and commands mean what they do to Compose.

use rumormill_compose::Options;
use serde_json::json;

use crate::{folder_with, host, read, service, variable};

fn assert_values(cases: &[(&str, &str)]) {
    for (written, expected) in cases {
        assert_eq!(host(&format!("environment:\n      V: {written}"))["environment"]["V"], *expected, "{written}");
    }
}

#[test]
fn unquoted_scalars_are_printed_as_go_would() {
    assert_values(&[("010", "8"), ("089", "89"), ("-0x1F", "-31"), ("1_000", "1000"), ("0", "0")]);
    assert_values(&[("1.10", "1.1"), ("1e3", "1000"), ("1000000.0", "1e+06"), ("0.00001", "1e-05")]);
    assert_values(&[("yes", "yes"), ("True", "true"), ("1:30", "1:30"), ("'1.10'", "1.10"), ("!!str 010", "010")]);
    assert_values(&[("!!str", ""), ("!!str ~", "~")]);
}

#[test]
fn variables_are_substituted_in_every_form() {
    assert_values(&[("$SET/${SET}x", "set/setx"), ("$$SET $${SET} $1 $", "$SET ${SET} $1 $")]);
    assert_values(&[("${EMPTY-d}", ""), ("${EMPTY:-d}", "d"), ("${NO-${NO:-$SET}}", "set"), ("${SET:-{a}b}", "set")]);
    assert_values(&[("${EMPTY+r}", "r"), ("${EMPTY:+r}", ""), ("${EMPTY?why}", ""), ("${NO:-010}", "010")]);
    let notes = host("user: ab$tail")["notes"].to_string();
    assert!(notes.contains("write $$") && !notes.contains("tail"), "{notes}");
    assert_eq!(host("user: $NO")["notes"], json!(["compose.yaml:4: the variable NO is not set, and counts as empty"]));
}

#[test]
fn env_files_have_quotes_comments_and_precedence() {
    let text = service(
        "env_file: [a.env, {path: b.env, format: raw}, {path: c.env, required: false}]
    environment: {OWN: $DOT $SET, REMOVED: }",
    );
    let first = r#"# comment
export PLAIN = a#b # comment
SINGLE='$SET\n\''
DOUBLE="$PLAIN\t\$SET\"
more" # comment
COLON: $DOT
SET
OWN=file
REMOVED=file
RAW=first"#;
    let files = [("compose.yaml", &*text), (".env", "DOT=dot\nSET=lost"), ("a.env", first), ("b.env", "RAW=\"$SET\"")];
    let expected = json!({
        "PLAIN": "a#b", "SINGLE": "$SET\\n'", "DOUBLE": "a#b\t$SET\"\nmore",
        "COLON": "dot", "SET": "set", "OWN": "dot set", "RAW": "\"$SET\"",
    });
    assert_eq!(read(&files).unwrap()[0]["environment"], expected);
}

#[test]
fn a_command_is_split_without_a_shell() {
    let split = host(r#"command: 'a #b "c\d\n" "" ''x\y'' $$(e f) 2>log'"#);
    assert_eq!(split["command"], json!(["a", "#b", "cd\n", "", "x\\y", "$(e f)"]));
    assert_eq!(split["notes"], json!(["compose.yaml:4: command ends at \">\", as in Compose; use sh -c"]));
    assert_eq!(host("entrypoint: ['']")["entrypoint"], json!([]));
    assert_eq!(host("command:").get("command"), None);
}

#[test]
fn brackets_and_quotes_continue_at_any_indentation() {
    for command in ["[\n      'a', 'b'\n    ]", "[\n    a,\n  b\n]", "\"a\n    \\\"b\\\"\n  \"", "'''a''\nb'"] {
        assert_eq!(host(&format!("command: {command}"))["command"], json!(["a", "b"]), "{command}");
    }
}

#[test]
fn files_are_utf8_or_have_a_byte_order_mark() {
    let folder = folder_with(&[("compose.yaml", &service("env_file: a.env"))]);
    let read_env_file = |bytes: &[u8]| {
        std::fs::write(folder.path().join("a.env"), bytes).unwrap();
        rumormill_compose::read(&folder.path().join("compose.yaml"), folder.path(), &variable, &Options::default())
    };
    let marked = "\u{feff}A=1\r\nB=é\r\n";
    let utf16 = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [marked.as_bytes(), &utf16, "A=1\rB=é\r".as_bytes()] {
        assert_eq!(read_env_file(bytes).unwrap().hosts[0]["environment"], json!({"A": "1", "B": "é"}));
    }
    for (bytes, line) in [(&b"A=1\nB=\xe9\n"[..], 2), (&utf16[2..], 1)] {
        let message = read_env_file(bytes).unwrap_err().to_string();
        assert!(message.contains(&format!("a.env:{line}: the line is not UTF-8 text")), "{message}");
    }
}

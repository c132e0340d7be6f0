//! Scalars, variables, env files and commands mean what they do to Compose.

use serde_json::json;

use crate::{host, read, service};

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

//! The prompt as a user of BitDrizzle types at it. Each test has its own host, because `FN` tries the default ports.

use std::fs;

use super::prompt::Prompt;
use crate::support::hosts::Hosts;
use crate::support::{CommandOutput, root};

fn run_script(hosts: &Hosts, commands: &[&str]) -> CommandOutput {
    fs::write(hosts.folder().join("script"), commands.join("\n")).unwrap();
    hosts.run(1, "rumormill ring <script")
}

#[test]
fn the_walk_through_prints_what_its_page_shows() {
    let page = fs::read_to_string(root().join("docs/start/from-bitdrizzle.md")).unwrap();
    let transcript = page.split("```").nth(1).unwrap().strip_suffix("ring> X\n").unwrap();
    let hosts = Hosts::new(1);
    let mut prompt = Prompt::on(&hosts);
    for step in transcript.split("ring> ").skip(1) {
        let (command, shown) = step.split_once('\n').unwrap();
        let (output, summary) = prompt.send_line(command);
        assert!(format!("{output}\n{summary}").contains(shown.trim()), "{command}: {output}\n{summary}");
    }
    let (info, _) = prompt.send_line("RI");
    let columns: Vec<_> = info.lines().map(|line| line.find("127.0.0.1").unwrap()).collect();
    assert_eq!(columns, [columns[0]; 3], "{info}");
    assert!(prompt.leave().success());
}

#[test]
fn a_second_prompt_reads_and_deletes_the_test_file_by_default() {
    let hosts = Hosts::new(1);
    let text = "0123456789".repeat(60);
    fs::write(hosts.folder().join("test_file.txt"), &text).unwrap();
    let mut first = Prompt::on(&hosts);
    first.send_line("SM");
    let (key, summary) = first.send_line("W");
    assert!(summary.starts_with("600 bytes in 3 pieces"), "{summary}");

    let output = run_script(&hosts, &["FN", "RN", &format!("RK {key}"), "rn k test_key copy", "X"]).expect(0);
    assert_eq!(output.out.matches(&text).count(), 2, "{output:#?}");
    assert_eq!(hosts.read("copy"), text);

    let output = run_script(&hosts, &["FN", "DN K test_key", "RN test_key", "WL", "DL", "RL"]).expect(1);
    output.expect_stderr(&["which a bare W", &format!("{key} was deleted"), "is not stored in this prompt"]);
    assert!(first.leave().success());
}

#[test]
fn stored_names_keep_their_meaning_and_a_failed_key_is_no_default() {
    let hosts = Hosts::new(1);
    let script = ["SM", "put K one", "R K copy", "put test_key two", "W", "R test_key", "R typo", "D typo", "R"];
    let output = run_script(&hosts, &script).expect(1);
    assert_eq!(hosts.read("copy"), "one");
    assert_eq!(output.out.lines().filter(|line| *line == "two").count(), 2, "{output:#?}");
}

#[test]
fn a_lookup_says_when_it_changes_the_default_key() {
    let output = run_script(&Hosts::new(1), &["SM", "put keep precious", "W", "LH", "LH keep", "LH keep", "R"]);
    let output = output.expect(0);
    assert_eq!(output.out.matches("now uses").count(), 1, "{output:#?}");
    output.expect_stdout(&["a bare R or D now uses the key \"keep\"", "precious"]);
}

#[test]
fn the_literal_settings_of_config_py_are_taken() {
    let hosts = Hosts::new(1);
    let write = |name: &str, lines: &[&str]| fs::write(hosts.folder().join(name), lines.join("\r\n")).unwrap();
    write("a#b", &["mine, all mine"]);
    write(
        "config.py",
        &["net_size = 2 # few", "data_file='a#b'", "piece_size = 5", "\"\"\"", "net_size = 3", "\"\"\""],
    );
    let output = run_script(&hosts, &["MM", "W", "R test_key"]).expect(0);
    let output = output.expect_stderr(&["taken from config.py: data_file = a#b, net_size = 2, piece_size = 5"]);
    output.expect_stdout(&["2 of 2 nodes", "14 bytes in 3 pieces", "mine, all mine"]);

    let key = "ab".repeat(32);
    write("config.py", &["net_size = 2 * 3", "piece_size = 0", "host = 'localhost'", &format!("test_key = '{key}'")]);
    let output = run_script(&hosts, &["RL"]).expect(1).expect_stderr(&[&format!("{key} is not stored")]);
    output.expect_stderr(&["line 1: net_size is ignored", "line 2: piece_size is ignored", "line 3: host is ignored"]);
}

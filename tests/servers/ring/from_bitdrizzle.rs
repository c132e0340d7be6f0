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

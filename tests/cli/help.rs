//! The help texts, and the manual's reference that is generated from them.

use std::fs;

use crate::support::{folder, root, run};

const REFERENCE: &str = "docs/reference/commands.md";

const INTRODUCTION: &str = "# Commands

This page is generated from `--help`. An experiment adds options of its own, which `rumormill explore EXPERIMENT --help` lists.
See also the [exit codes](exit-codes.md).
";

/// Returns the first word of each row in the sections of a help text that list commands.
fn subcommands(help: &str, is_top: bool) -> Vec<&str> {
    let sections = help.split("\n\n").take_while(|section| !section.starts_with("Options"));
    let is_list = |section: &&str| section.starts_with("Commands:") || is_top && !section.starts_with("Test what");
    let rows = sections.filter(is_list).flat_map(str::lines).filter_map(|line| line.strip_prefix("  "));
    rows.filter_map(|row| row.split(' ').next()).filter(|name| !["", "help"].contains(name)).collect()
}

/// Returns the sections of the reference for a command and those below it.
fn sections(command: &[&str]) -> String {
    let output = run(folder().path(), command[1..].iter().chain(&["--help"])).expect(0);
    assert_eq!(output.err, "", "help belongs on standard output");
    let lines: Vec<&str> = output.out.lines().map(str::trim_end).collect();
    let own = format!("\n## {}\n\n```text\n{}\n```\n", command.join(" "), lines.join("\n"));
    let below = subcommands(&output.out, command.len() == 1).into_iter();
    below.fold(own, |text, name| text + &sections(&[command, &[name]].concat()))
}

#[test]
fn the_reference_has_the_help_of_every_command() {
    let text = format!("{INTRODUCTION}{}", sections(&["rumormill"]));
    assert!(text.contains("## rumormill ring trash restore\n"));
    if std::env::var_os("RUMORMILL_UPDATE_MANUAL").is_some() {
        fs::write(root().join(REFERENCE), &text).unwrap();
    }
    let is_current = fs::read_to_string(root().join(REFERENCE)).unwrap() == text;
    assert!(is_current, "{REFERENCE} is out of date; run this test with RUMORMILL_UPDATE_MANUAL=1");
}

#[test]
fn the_readme_the_manual_and_the_page_offer_the_ways_in_of_the_help() {
    let help = run(folder().path(), ["--help"]).expect(0).out;
    let section = help.split("\n\n").find(|section| section.starts_with("Test what you have")).unwrap();
    let commands: Vec<&str> = section.lines().skip(1).filter_map(|row| row.rsplit("  ").next()).collect();
    assert!(commands[0].ends_with("--server") && commands[1].contains("compose.yaml"), "{commands:?}");
    for file in ["README.md", "docs/start/which-way.md", "ui/src/ways-in.ts"] {
        let text = fs::read_to_string(root().join(file)).unwrap();
        let offered: Vec<&str> = text.split(['`', '"', '\'']).filter(|quoted| commands.contains(quoted)).collect();
        assert_eq!(offered, commands, "{file}");
    }
}

#[test]
fn an_unknown_command_or_option_gets_a_suggestion_that_the_help_lists() {
    for (line, tip) in [
        ("search raft", "'explore'"),
        ("test raft", "'explore'"),
        ("raft", "'explore raft'"),
        ("explor raft", "'explore'"),
        ("shart", "'chart'"),
        ("version", "'--version'"),
        ("lab --port 8000", "'--listen'"),
        ("tracker --port=6000", "'--listen'"),
        ("ring node --bind 127.0.0.1", "'--listen'"),
    ] {
        let output = run(folder().path(), line.split(' ')).expect(2).expect_stderr(&[tip]);
        assert!(!output.err.contains("shard") && !output.err.contains("--reporter"), "{output:#?}");
    }
}

#[test]
fn a_history_without_its_model_gets_one_to_try() {
    for options in [&[][..], &["--model", "register"]] {
        let output = run(&root().join("tests/cli/histories"), [&["check", "stale-read.edn"], options].concat());
        let output = output.expect(2).expect_stderr(&["--model rw-register"]);
        assert!(!output.err.contains("bank"), "{output:#?}");
    }
}

#[test]
fn internal_commands_are_hidden() {
    let output = run(folder().path(), ["--help"]).expect(0);
    assert!(!output.out.contains("peer  "), "{}", output.out);
}

#[test]
fn the_version_is_printed() {
    let output = run(folder().path(), ["--version"]).expect(0);
    assert!(output.out.starts_with(concat!("rumormill ", env!("CARGO_PKG_VERSION"))), "{}", output.out);
}

#[test]
fn completions_are_written_for_each_shell() {
    for shell in ["bash", "zsh", "fish"] {
        let output = run(folder().path(), ["completions", shell]).expect(0);
        assert!(output.out.contains("explore"), "{shell}: {}", output.out);
    }
}

/// Returns the section on parameters in a command's help, without its line breaks and alignment.
fn parameters(folder: &std::path::Path, line: &str) -> String {
    let help = run(folder, line.split(' ')).expect(0).out;
    let (_, section) = help.split_once("Parameters of ").unwrap_or_else(|| panic!("{line}: {help}"));
    section.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn help_lists_each_parameter_with_the_values_that_explore_tries() {
    for line in ["run raft --help", "explore --help raft", "run --sweep peers=3,5 raft --lose-disk -h"] {
        let help = parameters(folder().path(), line);
        for row in ["--peers <N> Number of peers [default: 5] [explore: 3, 5]", "[explore: no]", "always-truncates"] {
            assert!(help.contains(row), "{line}: {help}");
        }
    }
    run(folder().path(), ["run", "rat", "--help"]).expect(0).expect_stderr(&["did you mean raft?"]);
}

#[test]
fn help_lists_the_parameters_of_an_experiment_file() {
    let folder = folder();
    let source = "experiment(title = '{t', protocol = 'flood', parameters = [count('peers', 2), count('speed', 7)])";
    std::fs::write(folder.path().join("mine.star"), source).unwrap();
    for line in ["run mine.star --help", "--experiments . run mine --help"] {
        let expected = "mine ({t): --peers <N> [default: 2] --set speed=<N> [default: 7]";
        assert_eq!(parameters(folder.path(), line), expected);
    }
}

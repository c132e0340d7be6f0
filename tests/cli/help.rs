//! Snapshots of the help texts. `cargo insta review` (or `INSTA_UPDATE=always`) accepts intended changes.

use crate::support::{folder, run};

const COMMANDS: &str = "lab,list,run,explore,collect,merge,check,maelstrom,maelstrom test,show,logs,debug,images,replay,branch,compare,reproduce,export,chart,new,completions,movies,store,\
                        store up,store init,store serve,store add,store remove,store evict,store status,store backup,store restore,store replica,store frontend,ring,ring node,ring leave,ring backup,ring restore,\
                        ring put,ring get,ring sync,ring trash,ring trash list,ring trash restore,ring map,ring share,ring shared,ring unshare,ring delete,ring gc,ring lookup,ring peers,ring size,ring invite,ring revoke,ring watch,tracker,overlay,overlay node,\
                        overlay nodes,overlay explain,overlay forward,overlay forwards,overlay unforward,snoop,lan,keygen,\
                        community,community create,community join,community node,community status,community post,community read,community follow,\
                        community undo,community grant,community revoke,community open,community close";

#[test]
fn help_texts_match_snapshots() {
    let folder = folder();
    for command in COMMANDS.split(',').chain([""]) {
        let arguments: Vec<&str> = command.split(' ').chain(["--help"]).filter(|word| !word.is_empty()).collect();
        let output = run(folder.path(), arguments).expect(0);
        assert_eq!(output.err, "", "help belongs on standard output");
        assert!(output.out.contains("rumormill"), "no example in {command:?}:\n{}", output.out);
        let name = if command.is_empty() { "rumormill".into() } else { command.replace(' ', "-") };
        insta::assert_snapshot!(name, output.out);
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

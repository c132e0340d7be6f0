//! Hosts that run installed programs.

use rumormill_tokio::{Restart, explore_seed};

use crate::{failure_with, faults, passes};

#[test]
fn a_program_gets_its_arguments_and_variables_and_its_exit_code_counts() {
    let result = explore_seed(1, |cluster| {
        faults(cluster, []);
        let host = cluster.command("sum", ["sh", "-c", "exit $(($0 + $MORE))"]);
        cluster.args(host, ["3"]);
        cluster.env(host, "MORE", "4");
    });
    failure_with(&["sum exited with the code 7"], result);
}

#[test]
fn a_restarted_program_finds_its_files() {
    let result = explore_seed(1, |cluster| {
        faults(cluster, []);
        cluster.command("twice", ["/bin/sh", "-c", "test -e started && kill -SEGV $$; : >started; exit 1"]);
        cluster.restart("twice", Restart::OnFailure);
    });
    failure_with(&["SIGSEGV"], result);
}

#[test]
#[should_panic = r#"db cannot start, because "./Cargo.toml" is no executable file"#]
fn a_wrong_program_is_refused_before_any_run() {
    passes(|cluster| _ = cluster.command("db", ["./Cargo.toml"]));
}

//! Programs cannot see what the simulator has put into their processes.

use std::path::Path;
use std::process::{Command, Stdio};

use super::{Log, compile, rumormill, write};
use crate::support::{CommandOutput, finish, folder};

/// Runs the program while its function `stub` has a breakpoint, at which it stalls for 10 s.
fn log_with_breakpoint(folder: &Path, deed: &str) -> Log {
    let stall = r#"strike("a", "before the function stub of own", "stall", during = "10s")"#;
    Log::of(
        folder,
        &format!(r#"[host("a", ["./own", "{deed}"])]"#),
        &format!("at('500ms', {stall}), at('20s', wait())"),
    )
}

#[test]
fn a_program_reads_copies_and_patches_its_code_and_its_clocks_agree() {
    if rumormill_test_kit::skips_without_protection_keys() {
        return;
    }
    let folder = folder();
    compile(folder.path(), "own", include_str!("instrumentation.c"));
    log_with_breakpoint(folder.path(), "nothing").assert_seconds("done", &[11]);
    log_with_breakpoint(folder.path(), "call").assert_seconds("done", &[11]);
    log_with_breakpoint(folder.path(), "calibrate").assert_seconds("done", &[13]);
    for deed in ["copy", "compare", "patch"] {
        log_with_breakpoint(folder.path(), deed).assert_seconds("done", &[1]);
    }
}

#[test]
fn taking_the_addresses_of_the_simulator_is_refused_and_no_crash() {
    let folder = folder();
    let script = "import ctypes; ctypes.CDLL(None).munmap(ctypes.c_long(0x7eff_ffff_0000), 1 << 20)";
    write(folder.path(), &format!(r#"[host("a", ["python3", "-Sc", {script:?}])]"#), "at('1s', wait())");
    rumormill(folder.path(), "run t.star --no-record").expect(2).expect_stderr(&["where the simulator has its pages"]);
}

/// Runs the binary as on a machine that lacks a system call.
fn run_without(call: &str, folder: &Path, words: &str) -> CommandOutput {
    compile(folder, "without", &include_str!("without_call.c").replace("LACKING", &format!("SYS_{call}")));
    let mut command = Command::new(folder.join("without"));
    command.arg(env!("CARGO_BIN_EXE_rumormill")).args(words.split(' ')).current_dir(folder);
    finish(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
}

#[test]
fn doctor_says_what_to_do_where_tracing_is_not_allowed() {
    let output = run_without("ptrace", folder().path(), "doctor").expect(1);
    output.expect_stdout(&["does not allow ptrace", "seccomp=unconfined", "ptrace_scope", "needs tracing"]);
}

#[test]
fn a_machine_without_protection_keys_blames_no_program_that_reads_its_code() {
    let folder = folder();
    compile(folder.path(), "own", include_str!("instrumentation.c"));
    let expect =
        |words, code, error| run_without("pkey_alloc", folder.path(), words).expect(code).expect_stderr(&[error]);
    for deed in ["compare", "copy"] {
        let hosts = format!("[host('a', ['./own', '{deed}'])]");
        write(folder.path(), &hosts, "at('500ms', nemesis('1s', kinds = ['pause']))");
        let pass = run_without("pkey_alloc", folder.path(), "explore t.star --seeds 1..30 --no-guidance").expect(0);
        let untried = pass.out.split_once("Not tried:").unwrap().1;
        assert!(untried.contains("races") && untried.contains("pku"), "{untried}");
        let stall = "strike('a', 'before the function stub of own', 'stall', during = '1s')";
        write(folder.path(), &hosts, &format!("at('500ms', {stall}), at('3s', wait())"));
        expect("run t.star --no-record", 2, "protection keys");
        expect("explore t.star --seeds 1..1", 2, "protection keys");
    }
}

//! Programs cannot see what the simulator has put into their processes.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{Log, rumormill, write};
use crate::support::folder;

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
    let folder = folder();
    fs::write(folder.path().join("own.c"), include_str!("instrumentation.c")).unwrap();
    assert!(Command::new("cc").args(["-O1", "own.c", "-o", "own"]).current_dir(&folder).status().unwrap().success());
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

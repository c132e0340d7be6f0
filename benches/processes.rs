//! Helpers for multi-process benchmarks: locating the binary under test and measuring CPU time.

use std::path::PathBuf;

/// Returns the binary named by `RUMORMILL_BENCH_PROGRAM`, or else the one built next to the benchmark.
pub fn program() -> PathBuf {
    if let Some(program) = std::env::var_os("RUMORMILL_BENCH_PROGRAM") {
        return program.into();
    }
    // Benchmark binaries are built as `target/release/build/PACKAGE/HASH/out/NAME`.
    let here = std::env::current_exe().unwrap();
    let program = here.ancestors().nth(5).unwrap().join("rumormill");
    assert!(program.exists(), "{} is not there: cargo build --release", program.display());
    program
}

/// Returns the total CPU time of these processes in nanoseconds, if the system reports it.
pub fn cpu_nanos(pids: &[u32]) -> Option<u64> {
    let of = |pid: &u32| -> Option<u64> {
        let threads = std::fs::read_dir(format!("/proc/{pid}/task")).ok()?;
        let spans = threads.filter_map(|thread| {
            let text = std::fs::read_to_string(thread.ok()?.path().join("schedstat")).ok()?;
            text.split_whitespace().next()?.parse::<u64>().ok()
        });
        Some(spans.sum())
    };
    pids.iter().map(of).sum()
}

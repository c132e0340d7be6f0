//! The ways in which a program can fail, and what is refused.

use std::hint::black_box;

use rumormill_tokio::{Cluster, Result};

use crate::{fails, faults, ms};

/// Runs `main` on a host named `it`, one second after its start.
fn later(cluster: &mut Cluster, main: fn() -> Result) {
    faults(cluster, []);
    (cluster.seeds, cluster.loop_timeout) = (7..=7, ms(500));
    cluster.host("it", async move || {
        tokio::time::sleep(ms(1000)).await;
        main()
    });
}

fn spawn_a_panic() -> Result {
    tokio::spawn(async { panic!("lost") });
    Ok(())
}

fn forever(step: fn()) -> Result {
    loop {
        step();
    }
}

#[test]
fn a_panic_in_a_task_fails_the_run_even_with_another_panic_hook() {
    let parts = ["seed 7", "no_error", "violated at 1", "it panicked at tests/sdk/tokio/failures.rs:", ": lost"];
    fails(&parts, |cluster| later(cluster, spawn_a_panic));
    fails(&["no_error", "it panicked; its own panic hook", "hooked"], |cluster| {
        later(cluster, || {
            std::panic::set_hook(Box::new(|_| eprintln!("hooked")));
            spawn_a_panic()
        });
    });
}

#[test]
fn errors_aborts_and_exits_fail_the_run() {
    fails(&["seed 7", "it returned the error: No such file"], |it| later(it, || Ok(_ = std::fs::read("/none")?)));
    fails(&["seed 7", "it exited with the code 3"], |it| later(it, || std::process::exit(3)));
    fails(&["seed 7", "it was killed by signal 6 (SIGABRT)"], |it| later(it, || std::process::abort()));
}

#[test]
fn endless_loops_and_recursion_fail_the_run() {
    fn recurse(depth: u64) -> u64 {
        if black_box(true) { black_box(recurse(depth + 1)) + 1 } else { depth }
    }
    fails(&["seed 7", "no_error", "SIGSEGV"], |it| later(it, || Ok(_ = recurse(0))));
    let spins = |it: &mut Cluster| later(it, || forever(std::hint::spin_loop));
    fails(&["seed 7", "no_error", "it has been in a loop that changes nothing for 500ms"], spins);
}

#[test]
fn a_loop_that_begins_just_before_the_end_fails_the_run() {
    fails(&["no_error", "it has been in a loop that changes nothing"], |it| {
        later(it, || forever(std::hint::spin_loop));
        it.duration = ms(1100);
    });
}

#[test]
fn a_long_computation_gets_no_verdict_and_names_the_limit() {
    let counts = |it: &mut Cluster| later(it, || Ok(_ = (0..u64::MAX).map(black_box).max()));
    let text = fails(&["it has run for 500ms without a system call", "raise Cluster::loop_timeout"], counts);
    assert!(!text.contains("violated") && !text.contains("function _R"), "{text}");
}

#[test]
fn what_is_not_simulated_is_refused_by_name() {
    let text = fails(&["seed 7", "it used a pseudo-terminal, which is not simulated"], |it| {
        later(it, || Ok(_ = std::fs::File::open("/dev/ptmx")))
    });
    assert!(!text.contains("violated"), "{text}");
}

#[test]
#[should_panic = "two hosts are named \"A\"; rename one"]
fn a_repeated_host_name_is_refused() {
    _ = rumormill_tokio::explore(|cluster| _ = ["a", "A"].map(|name| cluster.host(name, async || Ok(()))));
}

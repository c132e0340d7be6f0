//! Searches one of the [`services`] again and again on one thread, and prints a line for each search that finds its bug.
//!
//! Each host describes the cluster again, with this process's variables but not its arguments. So `SERVICE` names the
//! service, and `FIRST_SEED` has the first seed.

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod services;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn main() {
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use rumormill_tokio::{Cluster, Failure, explore};

    /// No search comes to the seeds of the next one.
    const SEEDS_PER_SEARCH: u64 = 1_000_000;
    static SEARCHES: AtomicU64 = AtomicU64::new(0);

    fn setup(cluster: &mut Cluster) {
        let variable = |name| std::env::var(name).expect("the benchmark sets its variables");
        let first_seed: u64 = variable("FIRST_SEED").parse().expect("a seed is a number");
        let first_seed = first_seed + SEARCHES.load(Relaxed) * SEEDS_PER_SEARCH;
        cluster.seeds = first_seed..=first_seed + SEEDS_PER_SEARCH - 1;
        cluster.threads = Some(1);
        let service = match &*variable("SERVICE") {
            "stale-fill" => services::stale_fill,
            "early-reply" => services::early_reply,
            "wall-clock-lease" => services::wall_clock_lease,
            "last-owner" => services::last_owner,
            other => panic!("no service is called {other}"),
        };
        service(cluster, false);
    }

    loop {
        match explore(setup) {
            Ok(_) => {}
            Err(Failure::Seed { seed, reason }) => {
                eprintln!("hit at seed {seed}: {}", reason.lines().next().unwrap_or_default());
            }
            Err(other) => panic!("{other}"),
        }
        SEARCHES.fetch_add(1, Relaxed);
    }
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
fn main() {
    panic!("tokio's hosts need Linux on x86-64");
}

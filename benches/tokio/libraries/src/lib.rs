//! The command line that the programs share.

use std::process::ExitCode;
use std::time::Duration;

use rumormill_tokio::{Cluster, Setup};

/// Reads a number from the environment.
pub fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().expect(name))
}

/// Applies `SECONDS` and `SEED` from the environment, which the process of each run reads too.
pub fn options(cluster: &mut Cluster) {
    (cluster.seeds, cluster.threads) = (number("SEED").unwrap_or(1)..=u64::MAX, Some(1));
    cluster.time_budget = Some(Duration::from_secs(number("SECONDS").unwrap_or(20)));
}

/// With the arguments `NAME digests`, prints the digests of 100 seeds. With `NAME search`, searches.
pub fn main(clusters: &[(&str, Setup)]) -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let setup = clusters.iter().find(|(name, _)| arguments.first().is_some_and(|first| first == name));
    let result = match (setup, arguments.get(1).map(String::as_str)) {
        (Some(&(_, setup)), Some("digests")) => {
            (1..=100).try_for_each(|seed| rumormill_tokio::explore_seed(seed, setup).map(|report| println!("{}", report.digest)))
        }
        (Some(&(_, setup)), Some("search")) => rumormill_tokio::explore(setup).map(|summary| println!("{summary}")),
        _ => {
            eprintln!("give one of {:?}, and then digests or search", Vec::from_iter(clusters.iter().map(|it| it.0)));
            return ExitCode::from(2);
        }
    };
    result.inspect_err(|failure| println!("{failure}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

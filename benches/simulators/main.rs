//! Pings in our simulator, through its Rust API: `simulators PEERS RUNS`. Prints the number of events.
//!
//! Every peer pings a random peer each second, with a 200 ms timeout for the reply, under 1 % loss, for five seconds.
//! Latency is uniform between 5 and 50 ms. `benches/madsim` has the same load.

mod ping;

use std::time::Duration;

use anyhow::{Result, bail};
use rumormill_core::plan::{Conditions, Network, Plan};
use rumormill_sim::{Settings, Simulation, StopRule};

fn main() -> Result<()> {
    let [_, peers, runs] = &Vec::from_iter(std::env::args())[..] else { bail!("usage: PEERS RUNS") };
    let peers = peers.parse()?;
    let network = Network { conditions: Conditions { loss: 0.01, ..Conditions::default() }, ..Network::default() };
    let mut events = 0;
    for seed in 1..=runs.parse()? {
        let settings = Settings {
            plan: Plan { network: network.clone(), ..Plan::default() },
            threads: 1,
            time_limit: Duration::from_secs(5),
            stop: StopRule::TimeLimit,
            ..Settings::new(seed, peers)
        };
        events += Simulation::<ping::Pinger>::monomorphized(peers, settings)?.run().events;
    }
    println!("{events}");
    Ok(())
}

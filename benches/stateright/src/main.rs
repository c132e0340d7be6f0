//! Checks one model with one tool, and prints the number of states. `benches/speed/simulators.py` runs it.

mod ours;
mod servers;
mod theirs;

use servers::{Abd, Paxos, Server};

fn check<S: Server>(tool: &str, clients: u8, threads: usize) -> u64 {
    match tool {
        "rumormill" => ours::check::<S>(clients, threads),
        _ => theirs::check::<S>(clients, threads, tool == "stateright-dfs"),
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, tool, model, clients, threads] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: (rumormill | stateright-bfs | stateright-dfs) (paxos | abd) CLIENTS THREADS".into());
    };
    let check = if model == "paxos" { check::<Paxos> } else { check::<Abd> };
    println!("{}", check(tool, clients.parse()?, threads.parse()?));
    Ok(())
}

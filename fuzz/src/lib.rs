//! Fuzz targets, one per decoder of untrusted bytes. No input may make a target panic or hang.
//!
//! `cargo test` runs every target on `corpus/` and on seeded mutations of it ([`smoke`]);
//! `cargo +nightly fuzz run TARGET --features libfuzzer` runs longer, coverage-guided fuzzing.

pub mod chart;
pub mod community;
pub mod dht;
pub mod exchange;
pub mod front;
pub mod mutate;
pub mod overlay;
pub mod parts;
pub mod raft;
pub mod replica;
pub mod ring;
pub mod smoke;
pub mod snapshot;
pub mod swarm;
pub mod swim;
pub mod wire;

/// A fuzz target.
#[derive(Clone, Copy)]
pub struct Target {
    /// The target's name, which is also its folder in `corpus/`.
    pub name: &'static str,
    /// The function under test, which must never panic or hang.
    pub run: fn(&[u8]),
}

/// All targets.
pub const TARGETS: [Target; 32] = [
    Target { name: "wire", run: wire::wire },
    Target { name: "raft", run: raft::raft },
    Target { name: "swim", run: swim::swim },
    Target { name: "swarm", run: swarm::swarm },
    Target { name: "ring", run: ring::ring },
    Target { name: "dht", run: dht::dht },
    Target { name: "overlay", run: overlay::overlay },
    Target { name: "community", run: community::community },
    Target { name: "tracker", run: overlay::tracker },
    Target { name: "parts", run: parts::parts },
    Target { name: "front", run: front::front },
    Target { name: "replica", run: replica::replica },
    Target { name: "resp", run: rumormill_store_service::fuzz_resp },
    Target { name: "http", run: rumormill_store_service::fuzz_http },
    Target { name: "drizzle", run: rumormill_dht_service::drizzle::fuzz },
    Target { name: "exchange", run: exchange::exchange },
    Target { name: "snapshot", run: snapshot::snapshot },
    Target { name: "chart", run: chart::chart },
    Target { name: "pickle", run: rumormill_mesh::fuzz },
    Target { name: "batch", run: rumormill_mesh::fuzz_batch },
    Target { name: "cluster", run: rumormill_store_service::fuzz_cluster },
    Target { name: "announcement", run: rumormill_lab_server::server::fuzz_announcement },
    Target { name: "answer", run: rumormill_store_service::fuzz_answer },
    Target { name: "frame", run: rumormill_net::fuzz_frame },
    Target { name: "reporter", run: rumormill_lab_server::reporter::fuzz_reporter },
    Target { name: "history", run: rumormill::check::jepsen::fuzz },
    Target { name: "lockstep", run: rumormill_programs::lock_step::fuzz },
    Target { name: "maelstrom", run: rumormill_programs::maelstrom::fuzz },
    Target { name: "expression", run: rumormill_experiment::fuzz_expression },
    Target { name: "experiment", run: rumormill_experiment::fuzz_experiment },
    Target { name: "run", run: rumormill_trace::fuzz_read },
    Target { name: "pattern", run: rumormill_trace::fuzz_pattern },
];

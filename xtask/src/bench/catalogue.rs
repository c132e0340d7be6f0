//! The benchmarks, in the order of docs/results/figures.md.

use Program::{Bench, LongScript, Released, Script, Search};

pub struct Benchmark {
    /// The name on the command line.
    pub name: &'static str,
    pub program: Program,
    pub about: &'static str,
}

/// What runs a benchmark. Its header describes its options.
#[derive(Clone, Copy)]
pub enum Program {
    /// A file in `benches/programs`.
    Script(&'static str),
    /// A file in `benches` that takes hours, and so runs only if it is named.
    LongScript(&'static str),
    /// `benches/bugs` with these options, compiled like the binary whose searches it stands for.
    Search(&'static [&'static str]),
    /// A target of `benches/Cargo.toml`. It links its peers, so the profile `bench` optimizes both sides alike.
    Bench(&'static str),
    /// Such a target whose peers are other programs, so our side is compiled as in a release.
    Released(&'static str),
}

const fn benchmark(name: &'static str, program: Program, about: &'static str) -> Benchmark {
    Benchmark { name, program, about }
}

pub const BENCHMARKS: &[Benchmark] = &[
    benchmark("bugs", Search(&[]), "how long the default search takes to find each injected bug"),
    benchmark("deep-bugs", Search(&["--deep", "--unguided=10"]), "bugs that need several faults in concert"),
    benchmark("search", Script("searches.py"), "the speed of a search: linked in, in a Rust child and in Python"),
    benchmark("exhaustive", Script("exhaustive.py"), "the exhaustive check, beside stateright"),
    benchmark("proofs", Search(&["--exhaustive=10"]), "what an exhaustive check finds or proves in ten seconds"),
    benchmark("histories", Script("histories.py"), "checking Jepsen histories, beside Porcupine"),
    benchmark("python", Script("python_speed.py"), "Python protocols, and the router for Maelstrom nodes"),
    benchmark("recording", Script("recording.py"), "a million peers, with and without a recording"),
    benchmark("new-crate", Script("new_crate.py"), "building and testing a crate from `rumormill new`"),
    benchmark("simulators", Bench("simulators"), "the simulator, beside turmoil and madsim"),
    benchmark("tokio", Script("tokio_speed.py"), "tokio code, beside turmoil and madsim"),
    benchmark("shop", Script("shop.py"), "the planted bugs of the example Compose file"),
    benchmark("programs", Script("supervised.py"), "the costs of whole programs in virtual time"),
    benchmark("servers", Script("servers.py"), "searches of whole programs, with and without snapshots"),
    benchmark("images", Script("images.py"), "seeds from an image, beside the same programs installed"),
    benchmark("server-bugs", LongScript("server-bugs/run.py"), "how often a search hits known bugs of servers"),
    benchmark("web-bugs", LongScript("web-bugs/run.py"), "published races of web applications, from ordinary tests"),
    benchmark("mutants", LongScript("mutants/run.py"), "the score of the search on mutants of protocols"),
    benchmark("store", Released("servers"), "the store, beside Redis and etcd"),
    benchmark("communities", Released("communities"), "set reconciliation, and signed messages beside pyipv8"),
    benchmark("members", Script("members.py"), "a simulated community of 10,000 members"),
    benchmark("movies", Script("movies.py"), "a query over 25 million ratings"),
    benchmark("ring-files", Script("ring_files.py"), "storing many small files, and a node's memory with large ones"),
    benchmark("ring-sync", Script("ring_sync.py"), "folder sync, beside Syncthing"),
    benchmark("rings", Bench("rings"), "reads and writes in a DHT, beside OpenDHT and mainline"),
    benchmark("charts", Bench("charts"), "event dispatch in a statechart, beside statig"),
    benchmark("meshes", Bench("meshes"), "networked statecharts, beside RabbitMQ and NATS"),
];

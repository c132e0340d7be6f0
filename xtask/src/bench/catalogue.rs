//! The benchmarks, in the order of docs/results/figures.md.

use Program::{Bench, Script, Search};

pub struct Benchmark {
    /// The name on the command line.
    pub name: &'static str,
    pub program: Program,
    pub about: &'static str,
}

/// What runs a benchmark. Its header describes its options.
#[derive(Clone, Copy)]
pub enum Program {
    /// A file in `benches`.
    Script(&'static str),
    /// `benches/bugs` with these options, compiled like the binary whose searches it stands for.
    Search(&'static [&'static str]),
    /// A target of `benches/Cargo.toml`.
    Bench(&'static str),
}

const fn benchmark(name: &'static str, program: Program, about: &'static str) -> Benchmark {
    Benchmark { name, program, about }
}

/// The first has all measurements of speed. The others count bugs or bytes.
pub const BENCHMARKS: &[Benchmark] = &[
    benchmark("all", Script("speed/run.py"), "the speed of each feature, beside its best peer"),
    benchmark("bugs", Search(&[]), "how long the default search takes to find each injected bug"),
    benchmark("deep-bugs", Search(&["--deep", "--unguided=10"]), "bugs that need several faults in concert"),
    benchmark("mutants", Script("mutants/run.py"), "the score of the search on mutants of protocols"),
    benchmark("proofs", Search(&["--exhaustive=10"]), "what an exhaustive check finds or proves in ten seconds"),
    benchmark("shop", Script("speed/shop.py"), "the planted bugs of the example Compose file"),
    benchmark("server-bugs", Script("server-bugs/run.py"), "how often a search hits known bugs of servers"),
    benchmark("web-bugs", Script("web-bugs/run.py"), "published races of web applications, from ordinary tests"),
    benchmark("reconciliation", Bench("communities"), "the rounds and bytes in which a community's member catches up"),
];

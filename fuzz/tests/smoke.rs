//! Runs every fuzz target on its corpus and on seeded mutations. `RUMORMILL_FUZZ_MUTATIONS` sets the mutation count.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use rumormill_fuzz::smoke::{corpus, smoke};
use rumormill_fuzz::{TARGETS, Target};

/// A failing input is printed and saved, so that it can be added to the corpus.
#[test]
fn no_fuzz_target_panics_on_its_corpus_or_mutations() {
    let default_mutations = rumormill_test_kit::scaled(200, 2_000);
    let mutations = std::env::var("RUMORMILL_FUZZ_MUTATIONS").map_or(default_mutations, |count| count.parse().unwrap());
    for target in TARGETS {
        let (name, inputs) = (target.name, corpus(target).unwrap());
        assert!(!inputs.is_empty(), "corpus/{name} is empty");
        if let Err(input) = smoke(target, &inputs, 1, mutations) {
            let file = std::env::temp_dir().join(format!("rumormill-fuzz-{name}"));
            std::fs::write(&file, &input).unwrap();
            let shown: String = String::from_utf8_lossy(&input).chars().take(500).collect();
            panic!("{name} panicked on {}: {shown:?}", file.display());
        }
    }
}

/// If message tags change, a stale corpus decodes as different messages and no longer guides the fuzzer.
#[test]
fn the_corpus_matches_the_current_encodings() {
    let samples = [
        ("wire", rumormill_fuzz::wire::samples()),
        ("raft", rumormill_fuzz::raft::samples()),
        ("swim", rumormill_fuzz::swim::samples()),
        ("community", rumormill_fuzz::community::samples()),
        ("ring", rumormill_fuzz::ring::samples()),
        ("parts", rumormill_fuzz::parts::samples()),
        ("front", rumormill_fuzz::front::samples()),
        ("replica", rumormill_fuzz::replica::samples()),
    ];
    for (name, samples) in samples {
        let target = *TARGETS.iter().find(|target| target.name == name).unwrap();
        let known = corpus(target).unwrap();
        let missing = samples.iter().filter(|sample| !known.contains(sample)).count();
        assert_eq!(missing, 0, "corpus/{name} is old: cargo run --release -p rumormill-fuzz --example corpus");
    }
}

#[test]
fn smoke_run_returns_the_input_that_caused_a_panic() {
    let fragile = |bytes: &[u8]| assert!(!bytes.contains(&0x80), "a planted bug");
    let target = Target { name: "planted", run: fragile };
    let input = smoke(target, &[b"hello".to_vec()], 1, 1_000_000).unwrap_err();
    assert!(input.contains(&0x80), "{input:?}");
}

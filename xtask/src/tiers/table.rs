//! The tier of every test.
//!
//! A row is a suite, optionally followed by the beginning of its tests' names. The longest matching row decides. A suite
//! is a test binary as nextest names it, or another step of `cargo xtask test --list`.

/// This file, for error messages.
pub const FILE: &str = file!();

/// `cargo xtask test`. These run as an ordinary user who has Rust, a C compiler and Python.
pub const QUICK: &[&str] = &[
    // Each way in.
    "gossip::binary",
    "gossip-tokio::simulation",
    "python",
    "rumormill::verdicts",
    "rumormill-sdk-tests::sim",
    "rumormill-sdk-tests::services",
    "rumormill::cli containers::templates::a_race_of_two_drivers",
    "rumormill::cli exhaustive::",
    "rumormill::cli explore::",
    "rumormill::cli fixes::",
    "rumormill::cli help::",
    "rumormill::cli histories::sample_histories",
    "rumormill::cli launched::",
    "rumormill::cli real_servers::sqlite_in_two_processes",
    "rumormill::cli record::",
    "rumormill::cli saved::",
    "rumormill::cli supervised::a_failure_is_shrunk",
    "rumormill::lab lifecycle::",
    // The comparison with Linux.
    "rumormill::cli kernel::a_difference_from_linux",
    "rumormill::cli kernel::agrees_with_linux_for_an_ordinary_user::",
    // Each stored format, and a simulation of each built-in protocol.
    "rumormill::compat",
    // Each built-in system as real processes.
    "rumormill::cli chart::",
    "rumormill::cli snoop::snoop_produces_recording",
    "rumormill::processes completion::",
    "rumormill::servers community::read_lists_all_posts",
    "rumormill::servers overlay::nodes_discover_each_other",
    "rumormill::servers ratings_client::the_ratings_scenario_works_at_the_prompt",
    "rumormill::servers ring::stored_folder_is_readable",
    // The rules of the workspace.
    "rumormill::workspace",
    "xtask::bin/xtask",
];

/// What `.ci/run` adds. With the quick tier, these have a test of every feature.
pub const CI: &[&str] = &[
    "browser",
    "dist",
    "doctests",
    "lints",
    "page",
    "python test_asyncio.py::test_a_search_of_the_aiohttp_example",
    "python test_asyncio.py::test_an_example_passes",
    "python test_mutants.py",
    "python test_server_bugs.py",
    // The rest of `crates/`.
    "rumormill::cli",
    "rumormill::lab",
    "rumormill::new",
    "rumormill::processes",
    "rumormill::simulation",
    "rumormill-check",
    "rumormill-cli",
    "rumormill-compose",
    "rumormill-compose::read",
    "rumormill-core",
    "rumormill-exhaustive",
    "rumormill-experiment",
    "rumormill-explain",
    "rumormill-fs",
    "rumormill-images",
    "rumormill-kernel",
    "rumormill-lab-server",
    "rumormill-net",
    "rumormill-programs",
    "rumormill-run",
    "rumormill-runtime-tests::net",
    "rumormill-runtime-tests::trace",
    "rumormill-sdk-tests::services redis::",
    "rumormill-search",
    "rumormill-service",
    "rumormill-sim",
    "rumormill-supervisor",
    "rumormill-table",
    "rumormill-trace",
    // The programs of the last release.
    "rumormill-released::programs",
    // The search on known bugs, and the decoders on damaged input.
    "rumormill-bugs::search",
    "rumormill-examples",
    "rumormill-fuzz::smoke",
    "rumormill-mutate::bin/mutate",
    "rumormill-switch",
    // The features of the built-in systems.
    "rumormill::servers",
    "rumormill::servers cluster::services::",
    "rumormill-charts",
    "rumormill-charts::it",
    "rumormill-mesh",
    "rumormill-mesh::it",
];

/// What only `cargo xtask test --full` runs.
pub const FULL: &[&str] = &[
    "digests",
    // Real Slurm and sshd. `rumormill::cli remote::` has stand-ins for both.
    "rumormill::servers cluster::",
    // The comparison with Docker Compose.
    "rumormill-compose::read comparison::",
    // The other packaged servers.
    "python test_server_bugs.py::test_the_default_search_finds_the_lost_update_of_mariadb",
    "rumormill::cli containers::examples::the_queue_with_postgresql",
    "rumormill::cli packs::a_lost_row_of_postgresql",
    "rumormill::cli real_servers::the_general_workload_of_redis",
    "rumormill::cli real_servers::etcd_",
    "rumormill::cli real_servers::serves_after_a_crash_and_repeats::",
    "rumormill::cli real_servers::zookeeper_",
    // Long searches, of which a shorter one is in another tier.
    "rumormill::cli edits::of_a_protocol_that_saves_late",
    "rumormill::cli edits::of_a_server_",
    "gossip-tokio::simulation the_register_is_linearizable",
    "python test_mutants.py::test_real_mutants",
    "python test_server_bugs.py::test_a_bug_is_found_only_with_its_tactics",
    "rumormill::cli containers::examples::the_whole_shop::",
    "rumormill::cli containers::examples::the_small_queue_runs_a_job_twice",
    "rumormill::cli documented::bug_searches::dht_",
    "rumormill::cli documented::bug_searches::other_",
    "rumormill::cli documented::bug_searches::python_",
    "rumormill::cli examples::injected_folder_sync_housekeeping",
    "rumormill::cli hosts::strikes::a_longer_search_splits_the_broadcast",
    "rumormill-bugs::search explanations_show_the_cause_of_90_percent",
    "rumormill-bugs::search long_search_finds::",
    "rumormill-bugs::search search_finds_every_other_bug",
    "rumormill-deep-bugs",
    "rumormill-released::programs find_a_bug::",
    "rumormill-released::programs tokio_template::",
    "rumormill-noraft::noraft",
    // The systems' unit tests and scenarios.
    "rumormill-charts-service",
    "rumormill-community-protocol",
    "rumormill-community-service",
    "rumormill-dht-experiments",
    "rumormill-dht-protocol",
    "rumormill-dht-service",
    "rumormill-dht-tests::scenarios",
    "rumormill-flood-protocol",
    "rumormill-flood-tests::digest",
    "rumormill-membership-protocol",
    "rumormill-membership-service",
    "rumormill-membership-tests::scenarios",
    "rumormill-mesh::it broker_admin::",
    "rumormill-overlay-experiments",
    "rumormill-overlay-protocol",
    "rumormill-overlay-service",
    "rumormill-overlay-tests::scenarios",
    "rumormill-raft-protocol",
    "rumormill-raft-tests::scenarios",
    "rumormill-store-experiments",
    "rumormill-store-protocol",
    "rumormill-store-service",
    "rumormill-store-tests::scenarios",
    "rumormill-store-tests::store_soak",
];

/// What `--system NAME` runs besides the suites in `systems/NAME` and [`EVERY_SYSTEM`].
pub const SYSTEMS: [(&str, &[&str]); 8] = [
    (
        "charts",
        &[
            "browser charts",
            "browser network",
            "rumormill::cli chart::",
            "rumormill::cli snoop::",
            "rumormill::lab networks::",
        ],
    ),
    (
        "community",
        &["python test_ipv8.py", "rumormill::cli reproduce::hole_punching", "rumormill::servers community::"],
    ),
    (
        "dht",
        &[
            "browser ring",
            "rumormill::cli documented::bug_searches::dht",
            "rumormill::cli examples::folder_sync",
            "rumormill::cli examples::injected_folder_sync",
            "rumormill::cli reproduce::chord",
            "rumormill::cli reproduce::kademlia",
            "rumormill::servers cluster::services::the_ring",
            "rumormill::servers drizzle::",
            "rumormill::servers ring::",
        ],
    ),
    ("flood", &["browser flood", "rumormill::processes", "rumormill::simulation"]),
    ("membership", &["rumormill::cli reproduce::swim"]),
    (
        "overlay",
        &[
            "browser tracker",
            "rumormill::cli reproduce::egoist",
            "rumormill::processes completion::real_and_simulated_overlays",
            "rumormill::servers discovery::",
            "rumormill::servers overlay::",
            "rumormill::servers tracker::",
        ],
    ),
    // The store embeds Raft.
    (
        "raft",
        &[
            "rumormill::cli documented::bug_searches::raft",
            "rumormill::servers ordering::",
            "rumormill-store-tests::scenarios",
        ],
    ),
    (
        "store",
        &[
            "browser replicas",
            "browser store",
            "rumormill::cli movies::",
            "rumormill::cli prompt::",
            "rumormill::cli reproduce::lazy_replication",
            "rumormill::cli supervised::a_store_",
            "rumormill::lab stores::",
            "rumormill::servers cluster::services::",
            "rumormill::servers crashes::",
            "rumormill::servers discovery::",
            "rumormill::servers durability::",
            "rumormill::servers http::",
            "rumormill::servers membership::",
            "rumormill::servers ordering::",
            "rumormill::servers ratings_client::",
            "rumormill::servers redis",
            "rumormill::servers store_defaults::",
            "rumormill::servers up::",
        ],
    ),
];

/// Tests that each cover several systems.
pub const EVERY_SYSTEM: &[&str] = &[
    "doctests",
    "rumormill::cli documented::documented_",
    "rumormill::compat",
    "rumormill::servers injected_bugs::",
    "rumormill::servers permissions::",
    "rumormill::servers tokens::",
    "rumormill-bugs::search",
    "rumormill-fuzz::smoke",
];

//! The command line and the lab, with this crate's protocol: `cargo run --release --features lab`.

fn main() -> std::process::ExitCode {
    rumormill::lab()
        .protocol::<{{library}}::Gossip>("{{name}}")
        .embedded(&[("{{name}}", include_str!("../experiments/{{name}}.star"))])
        .main()
}

//! The command line and the lab, with this crate's protocol: `cargo run --release --features lab`.

fn main() -> std::process::ExitCode {
    rumormill::lab()
        .protocol::<gossip::Gossip>("gossip")
        .embedded(&[("gossip", include_str!("../experiments/gossip.star"))])
        .main()
}

//! Serves this crate's protocol to `rumormill`, which launches this program as configured in `experiments/gossip.star`.

fn main() -> Result<(), String> {
    rumormill::sim::lock_step::serve_and_search::<gossip::Gossip>()
}

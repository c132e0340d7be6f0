//! Serves this crate's protocol to `rumormill`, which starts this program as `experiments/gossip.star` says.

fn main() -> Result<(), String> {
    rumormill::sim::lock_step::serve::<gossip::Gossip>()
}

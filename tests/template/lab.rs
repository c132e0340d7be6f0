//! A lab with the template's protocol linked in, and a lock-step child for built-in protocols.

use rumormill::protocols::{flood::Flood, raft::ReplicatedLog};
use rumormill::sim::lock_step::serve;

fn main() -> Result<std::process::ExitCode, String> {
    match std::env::args().nth(1).as_deref() {
        Some("serve-flood") => serve::<Flood>()?,
        Some("serve-raft") => serve::<ReplicatedLog>()?,
        _ => return Ok(rumormill::lab().protocol::<gossip::Gossip>("gossip").main()),
    }
    Ok(std::process::ExitCode::SUCCESS)
}

//! Test binary that runs as a lab with the template's protocol linked in, or as a lock-step child.

mod register;

use register::Single;
use rumormill::prelude::*;
use rumormill::protocols::{flood::Flood, raft::ReplicatedLog};
use rumormill::sim::lock_step::{serve, serve_and_search, serve_opaque};
use rumormill::sim::search::Subject;

fn main() -> Result<std::process::ExitCode, String> {
    match std::env::args().nth(1).as_deref() {
        Some("serve-flood") => serve::<Flood>()?,
        Some("serve-raft") => serve_and_search::<ReplicatedLog>()?,
        Some("serve-register") => serve_opaque::<Single>()?,
        Some("search-register") => Subject::new(Single::properties()).serve()?,
        _ => {
            return Ok(rumormill::lab()
                .protocol::<gossip::Gossip>("gossip")
                .opaque_protocol::<Single>("register")
                .main());
        }
    }
    Ok(std::process::ExitCode::SUCCESS)
}

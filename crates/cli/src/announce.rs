//! Lets the lab find services that this user starts.

use rumormill_lab_server::server::{RunningService, announcements};

pub use rumormill_lab_server::server::Announcement;

use super::output;

/// Lets labs of this user find a service, for as long as what it returns lives; none when no lab on this machine could
/// reach it, or it cannot be announced, which is said.
pub fn announce(service: &RunningService) -> Option<Announcement> {
    if service.addresses.is_empty() {
        return None;
    }
    let announced = Announcement::new(service, &announcements());
    announced.map_err(|error| output::note(&format!("labs do not find this service by themselves: {error}"))).ok()
}

//! Announces a running service so that the same user's lab discovers it.

use rumormill_lab_server::server::{RunningService, announcements};

pub use rumormill_lab_server::server::Announcement;

use super::output;

/// Makes a service discoverable by this user's labs until the returned guard is dropped. Returns `None` if no lab on
/// this machine could reach the service, or if announcing fails, which prints a note.
pub fn announce(service: &RunningService) -> Option<Announcement> {
    if service.addresses.is_empty() {
        return None;
    }
    match Announcement::new(service, &announcements()) {
        Ok(announcement) => Some(announcement),
        Err(error) => {
            output::note(&format!("cannot announce this service to local labs: {error}"));
            None
        }
    }
}

//! The protocols on which the search may be tuned.

mod chain;
mod lock;
mod rifl;

use crate::System;

pub fn systems() -> [System; 3] {
    [
        System::new::<chain::Chain>("chain", chain::BUGS.map(|(_, name)| name), &[4, 5]),
        System::new::<lock::Lock>("lock", lock::BUGS.map(|(_, name)| name), &[4, 5]),
        System::new::<rifl::Rifl>("rifl", rifl::BUGS.map(|(_, name)| name), &[3, 5]).with_clients(),
    ]
}

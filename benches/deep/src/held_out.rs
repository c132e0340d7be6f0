//! The protocols that measure the search. Do not read them while tuning it.

mod migration;
mod sinfonia;
mod zab;

use crate::System;

pub fn systems() -> [System; 3] {
    [
        System::new::<migration::Migration>("migration", migration::BUGS.map(|(_, name)| name), &[3, 4]).with_clients(),
        System::new::<sinfonia::Sinfonia>("sinfonia", sinfonia::BUGS.map(|(_, name)| name), &[4, 5]),
        System::new::<zab::Zab>("zab", zab::BUGS.map(|(_, name)| name), &[3, 5]),
    ]
}

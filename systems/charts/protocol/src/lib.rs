//! Hierarchical statecharts (Harel, "Statecharts: a visual formalism for complex systems", 1987) without I/O, that tell what
//! they do.
//!
//! A chart is declared: its states, what leads from one to another, and what is done on the way. So it can be checked and
//! drawn before anything runs. A [`Machine`] is in one of its states, and takes one event after the other.
//!
//! ```
//! use rumormill_charts::{Chart, Machine, State};
//!
//! let chart = Chart::<u32>::build("door")
//!     .state(State::new("shut").initial("locked").on("OPEN").go("open"))
//!     .state(State::new("locked").within("shut").on("UNLOCK").go("unlocked").on("OPEN").hook(|_, _| {}))
//!     .state(State::new("unlocked").within("shut"))
//!     .state(State::new("open").enter(|cx| *cx.data += 1).on("SHUT").go("shut"))
//!     .begin("shut")?;
//!
//! let mut door = Machine::start(&chart, 0);
//! for event in ["OPEN", "UNLOCK", "OPEN", "SHUT"] {
//!     door.post(event)?;
//! }
//! door.run();
//! assert_eq!((door.state(), *door.data()), ("locked", 1));
//! assert_eq!(door.trace()[1].to_string(), "[door] e->UNLOCK() locked->unlocked");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! What is done in which order follows Samek's event processor ("Practical UML Statecharts in C/C++", 2008, chapter 4), with local
//! transitions: a state is not left when the target lies in it. Python's miros does the same, and a test holds both to that,
//! line by line.
//!
//! Regions, histories and final states, which that processor does not have, are as in SCXML (W3C, 2015).
//!
//! A [`Peer`] is a machine that talks to others: it runs wherever a protocol runs. On a [`Bus`], machines of one program talk
//! to each other. A [`Snapshot`] is a machine as data, and [`export`] draws charts.
//!
//! **Bounds.** Events that wait, events that were put off, and timers: [`QUEUE_MAX`] each. Lines of the spy and of the trace
//! that are kept: [`LINES_MAX`] each, the newest.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod bus;
mod chart;
mod checks;
mod cx;
mod drawing;
mod event;
pub mod export;
mod flat;
mod machine;
mod peer;
mod processor;
mod snapshot;
mod spy;
mod state;
mod timers;
mod topic;
mod walk;

pub use bus::{Bus, BusError};
pub use chart::{Builder, Chart};
pub use checks::ChartError;
pub use cx::{Cx, Full, QUEUE_MAX};
pub use event::Event;
pub use flat::{Answer, To};
pub use machine::Machine;
pub use peer::{Actor, Message, Peer};
pub use snapshot::{Snapshot, SnapshotError};
pub use spy::{LINES_MAX, Step};
pub use state::{On, State};
pub use timers::TimerId;
pub use topic::hears;

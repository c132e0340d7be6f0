//! Sans-I/O hierarchical statecharts with built-in tracing (Harel, "Statecharts: a visual formalism for complex
//! systems", 1987).
//!
//! A chart declares its states, transitions and actions, so it can be validated and drawn before it runs. A [`Machine`]
//! is an instance of a chart and processes one event at a time.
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
//! The order of actions follows Samek's event processor ("Practical UML Statecharts in C/C++", 2008, chapter 4), with
//! local transitions: a state is not exited when it contains the target. Python's miros has the same semantics, and a
//! test compares the two line by line.
//!
//! Samek's processor has no orthogonal regions, history states or final states. These follow SCXML (W3C, 2015).
//!
//! A [`Peer`] is a machine that exchanges messages and runs on every protocol runtime. A [`Bus`] connects machines
//! within one program. A [`Snapshot`] is a serializable machine state, and [`export`] draws charts.
//!
//! **Bounds.** Pending events, deferred events and timers: [`QUEUE_MAX`] each. The spy log and the trace each keep
//! their newest [`LINES_MAX`] lines.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod bus;
mod chart;
mod context;
mod drawing;
mod event;
pub mod export;
mod handler;
mod machine;
mod peer;
mod processor;
mod snapshot;
mod spy;
mod state;
mod timers;
mod topic;
mod transition;
mod validation;

pub use bus::{Bus, BusError};
pub use chart::{Builder, Chart};
pub use context::{Cx, Full, QUEUE_MAX};
pub use event::Event;
pub use handler::{Answer, To};
pub use machine::Machine;
pub use peer::{Actor, Message, Peer};
pub use snapshot::{Snapshot, SnapshotError};
pub use spy::{LINES_MAX, Step};
pub use state::{On, State};
pub use timers::TimerId;
pub use topic::topic_matches;
pub use validation::ChartError;

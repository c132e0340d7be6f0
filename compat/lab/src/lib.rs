//! Deprecated: the lab under its old paths, with the built-in systems. It is now `rumormill-experiment`, `rumormill-run` and
//! `rumormill-lab-server`.

pub use rumormill_experiment as experiment;
pub use rumormill_lab_server::{compare, networks, reporter, server, view};
pub use rumormill_registry::{PeerProcessError, PropertyLine, Registry, SimulateError};
pub use rumormill_run as run;

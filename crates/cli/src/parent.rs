//! Ties the lifetime of a child process to its parent.

pub use rumormill_fs::process::tie_to_parent as tie_to;

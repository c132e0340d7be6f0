//! Makes a child process exit when its parent does.

pub use rumormill_fs::process::tie_to_parent as tie_to;

//! Additions to the public API of `rumormill_serve` in release 6e0076a.

mod root {
    use rumormill_serve::{LaunchSpec, LogCallback, Supervisor, SupervisorError, movies};
}

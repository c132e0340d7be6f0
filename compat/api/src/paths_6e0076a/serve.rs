//! What 6e0076a added to the public API of `rumormill_serve`.

/// `rumormill_serve`.
mod root {
    use rumormill_serve::{LaunchSpec, LogCallback, Supervisor, SupervisorError, movies};
}

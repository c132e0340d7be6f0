//! Deprecated: the lab under its old paths, with the built-in systems. It is now `rumormill-experiment`,
//! `rumormill-run` and `rumormill-lab-server`.

pub use rumormill_experiment as experiment;
pub use rumormill_lab_server::{compare, networks, reporter, server, view};
pub use rumormill_registry::{PeerProcessError, PropertyLine, Registry, SimulateError};
pub use rumormill_run as run;

#[cfg(test)]
mod tests {
    #[test]
    fn compat_crate_registers_built_in_systems() {
        assert_eq!(super::Registry::new().names().count(), 10);
        assert!(super::experiment::Gallery::new().find("store-faults").is_ok());
    }
}

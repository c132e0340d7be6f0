//! Runs whose properties are checked.

use rumormill_core::dynamic::Config;
use rumormill_core::trace::Sink;

use super::{Simulate, Simulation, Unrecorded};
use crate::guard::Checks;
use crate::machine::{self, Backend};
use crate::{Settings, SettingsError};

impl<P: Simulate, S: Sink> Simulation<P, S> {
    /// A run at its beginning that gives every trace event to `sink`, and whose properties are checked as it
    /// goes on. It ends with [`Outcome::Violated`](rumormill_core::Outcome::Violated) soon after one does not
    /// hold ([`Report::violations`](crate::Report::violations)); until then it is the same run, with the same
    /// digest, as without. A property over all peers makes it run on one thread. A [snapshot](Self::snapshot)
    /// of it is not checked.
    ///
    /// # Errors
    /// When the settings are wrong: says which field and why.
    pub fn checked(config: P::Config, settings: Settings, checks: &Checks<P>, sink: S) -> Result<Self, SettingsError> {
        settings.validate_for::<P>()?;
        let machine = machine::checked(Config::new::<P>(config), settings, &checks.erase(), true);
        Ok(Self { backend: Backend::Erased(machine), sink })
    }
}

impl<P: Simulate> Simulation<P> {
    /// The same without a sink: faster, unless one of the properties is over the trace.
    ///
    /// # Errors
    /// When the settings are wrong: says which field and why.
    pub fn checked_only(config: P::Config, settings: Settings, checks: &Checks<P>) -> Result<Self, SettingsError> {
        settings.validate_for::<P>()?;
        let machine = machine::checked(Config::new::<P>(config), settings, &checks.erase(), false);
        Ok(Self { backend: Backend::Erased(machine), sink: Unrecorded })
    }
}

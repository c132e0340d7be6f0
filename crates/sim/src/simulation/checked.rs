//! Constructors for runs that check properties.

use rumormill_core::dynamic::Config;
use rumormill_core::trace::Sink;

use super::{Simulation, Unrecorded};
use crate::assembly::{self, Backend};
use crate::event::Simulate;
use crate::monitor::Checks;
use crate::{Settings, SettingsError};

impl<P: Simulate, S: Sink> Simulation<P, S> {
    /// Creates a run that checks properties as it advances and passes every trace event to `sink`. It ends with
    /// [`Outcome::Violated`](rumormill_core::Outcome::Violated) soon after a violation
    /// ([`Report::violations`](crate::Report::violations)); until then the run and its digest are the same as without
    /// checks. A global invariant restricts the run to one thread. A [snapshot](Self::snapshot) of the run is not
    /// checked. A panic in a handler violates `no_panic`; see also [`limits`](crate::limits).
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn checked(config: P::Config, settings: Settings, checks: &Checks<P>, sink: S) -> Result<Self, SettingsError> {
        settings.validate_against::<P>(&config)?;
        let machine = assembly::checked_with_activity(Config::new::<P>(config), settings, &checks.erase(), true);
        Ok(Self { backend: Backend::Erased(machine), sink })
    }
}

impl<P: Simulate> Simulation<P> {
    /// Like [`Simulation::checked`], without a sink. This is faster unless a property reads the trace.
    ///
    /// # Errors
    /// When the settings are invalid; the error names the field.
    pub fn checked_only(config: P::Config, settings: Settings, checks: &Checks<P>) -> Result<Self, SettingsError> {
        settings.validate_against::<P>(&config)?;
        let machine = assembly::checked_with_activity(Config::new::<P>(config), settings, &checks.erase(), false);
        Ok(Self { backend: Backend::Erased(machine), sink: Unrecorded })
    }
}

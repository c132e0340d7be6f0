//! Validates requests and parameter changes, which only the protocol can interpret.

use rumormill_core::dynamic::Hosted;
use rumormill_core::plan::Fault;
use rumormill_core::{Launch, ParameterError, Parameters, Rng};

use super::{Settings, SettingsError};

impl Settings {
    /// Validates every value, including those that only the protocol can interpret.
    ///
    /// # Errors
    /// The first invalid value, with the path of its field.
    pub fn validate_for<P: Launch>(&self) -> Result<(), SettingsError> {
        self.validate_with(Validators {
            is_request: &|text| P::request(text).is_some(),
            check_parameters: &|parameters| P::config(parameters).map(drop),
            // If the parameters are invalid, skip this check. The error then surfaces at the first client call.
            operation: &|| P::config(&self.parameters).ok().map(|config| P::operation(&config, &mut Rng::new(1), 1)),
        })
    }

    /// Like [`Settings::validate_for`], but uses an existing configuration.
    ///
    /// # Errors
    /// The first invalid value, with the path of its field.
    pub fn validate_against<P: Hosted>(&self, config: &P::Config) -> Result<(), SettingsError> {
        Validators::with::<P, _>(config, |protocol| self.validate_with(protocol))
    }

    pub(crate) fn validate_with(&self, protocol: Validators<'_>) -> Result<(), SettingsError> {
        self.validate()?;
        let mut timeline: Vec<_> = self.plan.faults.iter().enumerate().collect();
        timeline.sort_by_key(|(_, timed)| timed.at);
        let mut parameters = self.parameters.clone();
        for (index, timed) in timeline {
            protocol.check(&mut parameters, "", &timed.fault).map_err(|error| error.in_fault(index))?;
        }
        Ok(())
    }
}

/// The protocol's own validation of requests and parameters.
#[derive(Clone, Copy)]
pub(crate) struct Validators<'a> {
    pub(crate) is_request: &'a dyn Fn(&str) -> bool,
    pub(crate) check_parameters: &'a dyn Fn(&Parameters) -> Result<(), ParameterError>,
    /// Generates a sample client operation. Returns `None` if no configuration is available.
    pub(crate) operation: &'a dyn Fn() -> Option<Option<String>>,
}

impl Validators<'_> {
    /// Calls `run` with the validators of the protocol that `config` belongs to.
    pub(crate) fn with<P: Hosted, R>(config: &P::Config, run: impl FnOnce(Validators<'_>) -> R) -> R {
        run(Validators {
            is_request: &|text| P::parse_request(config, text).is_some(),
            check_parameters: &|parameters| P::reconfigure(config, parameters).map(drop),
            operation: &|| Some(P::draw_operation(config, &mut Rng::new(1), 1)),
        })
    }

    /// Validates the fault at the path `field`, and applies its changes to the `parameters` that hold at its time.
    pub(crate) fn check(self, parameters: &mut Parameters, field: &str, fault: &Fault) -> Result<(), SettingsError> {
        match fault {
            Fault::Request { text, .. } if !(self.is_request)(text) => {
                return Err(not_a_request(format!("{field}.text"), text));
            }
            Fault::Nemesis(nemesis) => {
                for text in &nemesis.requests {
                    if !(self.is_request)(&text.replace("{peer}", "1")) {
                        return Err(not_a_request(format!("{field}.requests"), text));
                    }
                }
            }
            Fault::Clients(_) if self.lacks_operations() => {
                let why = "clients need Launch::operation, and Launch::request to parse its text".into();
                return Err(SettingsError::NoOperations { field: field.into(), why });
            }
            Fault::When { faults, .. } => {
                // The trigger may never fire, so later faults cannot rely on these changes.
                let mut if_triggered = parameters.clone();
                for timed in faults {
                    self.check(&mut if_triggered, field, &timed.fault)?;
                }
            }
            Fault::Set { parameters: changes } => {
                check_parameter_names(field, parameters, changes)?;
                parameters.0.extend(changes.0.clone());
                if let Err(error) = (self.check_parameters)(parameters) {
                    return Err(SettingsError::Parameter { field: field.into(), error });
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether the protocol is known to have nothing for clients to call.
    fn lacks_operations(self) -> bool {
        match (self.operation)() {
            Some(Some(text)) => !(self.is_request)(&text),
            Some(None) => true,
            None => false,
        }
    }
}

fn not_a_request(field: String, text: &str) -> SettingsError {
    SettingsError::Value { field, why: format!("\"{text}\" is not a request of this protocol") }
}

/// Rejects changes to unknown parameters and to the number of peers.
fn check_parameter_names(field: &str, now: &Parameters, changes: &Parameters) -> Result<(), SettingsError> {
    for (name, value) in &changes.0 {
        let why = match now.0.get(name) {
            None => "the run has no such parameter",
            Some(known) if name == "peers" && known != value => "the number of peers of a run cannot change",
            Some(_) => continue,
        };
        return Err(SettingsError::Unchangeable { field: field.into(), parameter: name.clone(), why: why.into() });
    }
    Ok(())
}

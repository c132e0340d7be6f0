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
        let faults = timeline.into_iter().map(|(index, timed)| (format!("plan.faults[{index}]"), &timed.fault));
        protocol.check(&self.parameters, faults).map(drop)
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

    /// Validates faults in time order, and returns the parameters with all changes applied.
    pub(crate) fn check<'a>(
        self,
        parameters: &Parameters,
        faults: impl IntoIterator<Item = (String, &'a Fault)>,
    ) -> Result<Parameters, SettingsError> {
        let mut now = parameters.clone();
        for (field, fault) in faults {
            match fault {
                Fault::Request { text, .. } if !(self.is_request)(text) => {
                    let why = format!("\"{text}\" is not a request of this protocol");
                    return Err(SettingsError::Value { field: format!("{field}.text"), why });
                }
                Fault::Nemesis(nemesis) => {
                    if let Some(text) =
                        nemesis.requests.iter().find(|text| !(self.is_request)(&text.replace("{peer}", "1")))
                    {
                        let why = format!("\"{text}\" is not a request of this protocol");
                        return Err(SettingsError::Value { field: format!("{field}.requests"), why });
                    }
                }
                Fault::Clients(_)
                    if (self.operation)().is_some_and(|text| !text.is_some_and(|text| (self.is_request)(&text))) =>
                {
                    let why = super::NO_OPERATIONS.into();
                    return Err(SettingsError::Value { field, why });
                }
                Fault::When { faults, .. } => {
                    self.check(&now, faults.iter().map(|timed| (field.clone(), &timed.fault)).collect::<Vec<_>>())?;
                }
                Fault::Set { parameters } => {
                    check_parameter_names(&field, &now, parameters)?;
                    now.0.extend(parameters.0.clone());
                    let wrong = |error: ParameterError| SettingsError::Value { field, why: error.to_string() };
                    (self.check_parameters)(&now).map_err(wrong)?;
                }
                _ => {}
            }
        }
        Ok(now)
    }
}

/// Rejects changes to unknown parameters and to the number of peers.
fn check_parameter_names(field: &str, now: &Parameters, changes: &Parameters) -> Result<(), SettingsError> {
    changes.0.iter().try_for_each(|(name, value)| {
        let why = match now.0.get(name) {
            None => "the run has no such parameter",
            Some(known) if name == "peers" && known != value => "the number of peers of a run cannot change",
            Some(_) => return Ok(()),
        };
        Err(SettingsError::Value { field: format!("{field}.parameters.{name}"), why: why.into() })
    })
}

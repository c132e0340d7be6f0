//! What the simulator asks of hosts apart from their activations: their calls, and their properties.

use rumormill_core::assertions::ASSERTIONS;
use rumormill_core::facts::ClientCall;
use rumormill_core::plan::{SERIALIZABLE, Servers};
use rumormill_core::property::Property;
use rumormill_core::{Duration, Init, Launch, ParameterError, Parameters, Rng};

use super::{Config, Supervised, parse_call};
use crate::Deployment;
use crate::machine::job::Action;

impl Launch for Supervised {
    fn config(_: &Parameters) -> Result<Config, ParameterError> {
        Err(ParameterError::Range { name: "protocol".into(), why: "only Deployment::config can configure it".into() })
    }

    fn init(config: &Config, Init { seat, rng, .. }: Init) -> Self {
        config.seed.get_or_init(|| rng.clone().next_u64());
        Self::new(seat.peerid, rng)
    }

    fn request_with(_: &Config, text: &str) -> Option<String> {
        (parse_call(text).is_some() || matches!(Action::parse(text), Some(Ok(_)))).then(|| text.into())
    }

    fn operation(config: &Config, rng: &mut Rng, id: u64) -> Option<String> {
        match &config.cluster {
            Some(cluster) => Some(cluster.draw(rng, id)),
            // The simulator schedules these commands itself, and asks only whether there are calls.
            None if let Some(command) = config.deployment.own_tests.commands.first() => {
                Some(ClientCall { id, operation: serde_json::json!({ "f": command.name }) }.to_string())
            }
            None => {
                let mix = config.mix.get().copied().unwrap_or_default();
                let drawn = config.deployment.workload.as_ref()?.draw(mix, rng, id);
                Some(drawn.unwrap_or_else(|why| {
                    ClientCall { id, operation: serde_json::json!({ "f": "none", super::WORKLOAD_ERROR: why }) }
                        .to_string()
                }))
            }
        }
    }

    fn think_time(config: &Config) -> Option<Duration> {
        config.deployment.nodes.as_ref().map_or_else(|| config.mix.get()?.think_time, |test| test.think_time())
    }

    fn servers(config: &Config) -> Option<Servers> {
        let final_calls = config.deployment.workload.iter().flat_map(|workload| workload.final_calls()).collect();
        let tests = &config.deployment.own_tests;
        Some(Servers {
            hazards: config.hazards?,
            final_calls,
            commands: config.deployment.judge_themselves().then(|| tests.commands.clone()),
            awaits_setup: tests.awaits_setup == Some(true),
            watches_health: config.watches_health || config.deployment.has_requests(),
            is_compose_file: tests.compose_options.is_some(),
        })
    }

    fn debug_view(&self) -> Option<String> {
        Some("{}".into())
    }
}

impl Deployment {
    /// Returns the properties of the programs and of their workload.
    #[must_use]
    pub fn properties(&self) -> Vec<Property<Supervised>> {
        let about = "no process crashes, and no program exits with an error or breaks its protocol";
        let no_error = Property::reported("no_error", about, Supervised::complaint);
        let history = self
            .nodes
            .iter()
            .map(|test| test.history_check())
            .chain(self.workload.iter().flat_map(|workload| workload.properties()));
        let about = "no assertion of a program fails, and no command of a test template";
        let assertions = Property::reported(ASSERTIONS, about, |host: &Supervised| host.assertions.failure.clone());
        // An assertion says more than the exit that follows it.
        let mut properties =
            Vec::from_iter(self.hazards.map(|_| assertions).into_iter().chain([no_error]).chain(history));
        if self.has_scenarios() {
            let about = "races, crashes and retries of the tests' requests end as some serial order of them does";
            properties.push(Property::reported(SERIALIZABLE, about, |host: &Supervised| host.verdict.clone()?.err()));
        }
        properties
    }
}

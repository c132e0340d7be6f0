//! What the simulator asks of hosts apart from their activations: their calls, and their properties.

use rumormill_core::assertions::ASSERTIONS;
use rumormill_core::plan::Servers;
use rumormill_core::property::Property;
use rumormill_core::{Duration, Init, Launch, ParameterError, Parameters, Rng};

use super::{Config, Supervised, parse_call};
use crate::supervised::Programs;
use crate::supervised::job::Action;

impl Launch for Supervised {
    fn config(_: &Parameters) -> Result<Config, ParameterError> {
        Err(ParameterError::Range { name: "protocol".into(), why: "only Programs::config can configure it".into() })
    }

    fn init(config: &Config, Init { seat, rng, .. }: Init) -> Self {
        let seed = *config.seed.get_or_init(|| rng.clone().next_u64());
        if let Some(workload) = &config.programs.workload {
            config.mix.get_or_init(|| workload.mix(seed));
        }
        Self::new(seat.peerid, rng)
    }

    fn request_with(_: &Config, text: &str) -> Option<String> {
        (parse_call(text).is_some() || matches!(Action::parse(text), Some(Ok(_)))).then(|| text.into())
    }

    fn operation(config: &Config, rng: &mut Rng, id: u64) -> Option<String> {
        match &config.cluster {
            Some(cluster) => Some(cluster.draw(rng, id)),
            // The simulator schedules these commands itself, and asks only whether there are calls.
            None if let Some(command) = config.programs.own_tests.commands.first() => {
                Some(format!("#{id} {}", serde_json::json!({ "f": command.name })))
            }
            None => {
                Some(config.programs.workload.as_ref()?.draw(config.mix.get().copied().unwrap_or_default(), rng, id))
            }
        }
    }

    fn think_time(config: &Config) -> Option<Duration> {
        config.programs.maelstrom.as_ref().map_or_else(|| config.mix.get()?.think_time, |it| it.think_time)
    }

    fn servers(config: &Config) -> Option<Servers> {
        let final_calls = config.programs.workload.iter().flat_map(|it| it.final_calls()).collect();
        let tests = &config.programs.own_tests;
        Some(Servers {
            hazards: config.hazards?,
            final_calls,
            commands: config.programs.judge_themselves().then(|| tests.commands.clone()),
            awaits_setup: tests.awaits_setup == Some(true),
        })
    }

    fn debug_view(&self) -> Option<String> {
        Some("{}".into())
    }
}

impl Programs {
    /// Returns the properties of the programs and of their workload.
    #[must_use]
    pub fn properties(&self) -> Vec<Property<Supervised>> {
        let about = "no process crashes, and no program exits with an error or breaks its protocol";
        let no_error = Property::<Supervised>::never_each("no_error", about, |host| host.state.error.clone());
        let history =
            self.maelstrom.iter().map(|it| it.property()).chain(self.workload.iter().flat_map(|it| it.properties()));
        let about = "no assertion of a program fails, and no command of a test template";
        let assertions =
            Property::<Supervised>::never_each(ASSERTIONS, about, |host| host.state.assertions.failure.clone());
        // An assertion says more than the exit that follows it.
        self.hazards.map(|_| assertions).into_iter().chain([no_error]).chain(history).collect()
    }
}

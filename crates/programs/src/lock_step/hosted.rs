//! Runs a peer of a lock-step child as a supervised process. The child only checks the states that it reports.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::Complaint;
use rumormill_core::secrets::Masks;
use rumormill_core::{Context, ParameterError, Parameters, PeerId, Rng};
use rumormill_search::lock_step::wire::{Effect, Handle, Reply};
use rumormill_supervisor::{Code, Deployment, Installation, Reaction, Stimulus, Supervised};
use serde::{Deserialize, Serialize};
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use super::extensions::HostedProgram;
use super::packets::{HOSTS_MAX, message, packet_of};
use super::remote::{Input, apply};
use super::{Object, Remote, Timer};
use crate::{HostState, python};

const RESTART_ADVICE: &str = "\nIf it relies on being restarted, add to its class: restart_policy = \"on-failure\"";

/// The supervisors of a program's hosts.
pub(super) struct Supervisors {
    deployment: Arc<Deployment>,
    /// See [`HostedProgram::withheld`].
    withheld: Arc<BTreeMap<String, String>>,
}

/// The hosts of one run.
pub(super) struct Hosts {
    config: rumormill_supervisor::Config,
    parameters: Parameters,
    withheld: Arc<BTreeMap<String, String>>,
}

pub(super) struct Process {
    supervised: Supervised,
    number: u32,
    is_stopping: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Command {
    /// The peer, its wall clock and monotonic clock, and its state if that has changed.
    Observed(Handle, u64, u64, Option<Value>),
}

/// A report that is no effect.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Report {
    State(Value),
    Returned,
    /// The variables that the program has looked for in vain.
    Missed(Vec<String>),
}

/// Returns the files of a program's hosts, and the program with the paths that it has there.
fn with_fixed_paths(program: &HostedProgram) -> (Installation, HostedProgram) {
    let folder = Path::new(&program.target).parent().unwrap_or(Path::new("/"));
    let prefix = Path::new(&program.interpreter).ancestors().nth(2).unwrap_or(Path::new("/usr"));
    let installation = Installation::with_prefix(folder, prefix);
    // A virtual environment names the standard library by its real path.
    let is_of_base = |path: &str| path.contains("/lib/python3") && !Path::new(path).starts_with(prefix);
    let in_host = |path: &str| if is_of_base(path) { path.into() } else { installation.in_host(path) };
    let mut greeting: Value = serde_json::from_str(&program.greeting).unwrap_or_default();
    let mut imported = Vec::new();
    for list in ["path", "files"] {
        for path in greeting[list].as_array_mut().into_iter().flatten() {
            imported.push(path.as_str().unwrap_or_default().into());
            *path = in_host(path.as_str().unwrap_or_default()).into();
        }
    }
    let mut variables = program.variables.clone();
    for folders in variables.values_mut() {
        *folders = Vec::from_iter(folders.split(':').map(in_host)).join(":");
    }
    let (interpreter, target) = (in_host(&program.interpreter), in_host(&program.target));
    let withheld = program.withheld.clone();
    let fixed = HostedProgram { interpreter, target, variables, greeting: greeting.to_string(), withheld };
    (installation.showing(&imported), fixed)
}

impl Supervisors {
    pub(super) fn new(program: &HostedProgram, masks: &Masks, timeout: Duration, snapshot_memory: usize) -> Self {
        let (installation, program) = with_fixed_paths(program);
        let invocation = python::of_hosts(program.interpreter, &program.target);
        let code = Code {
            command: invocation.command,
            environment: program.variables.into_iter().chain(invocation.environment).collect(),
            greeting: format!("{}\n", program.greeting),
            switch_points: Arc::default(),
            timeout,
            timeout_setting: "`timeout` in the experiment",
        };
        let mut programs = Deployment::hosting(code, masks.clone());
        // The child has named all that a host needs. Other variables would move its objects, and so reorder sets.
        programs.install(installation);
        programs.set_snapshot_memory(snapshot_memory);
        Self { deployment: programs.into(), withheld: program.withheld.into() }
    }

    pub(super) fn hosts(&self, parameters: &Parameters, has_disk_errors: bool) -> Result<Hosts, ParameterError> {
        let peers = parameters.peers()?;
        if peers > HOSTS_MAX {
            let why = format!("a run has at most {HOSTS_MAX} simulated hosts");
            return Err(ParameterError::Range { name: "peers".into(), why });
        }
        let names: Vec<String> = (1..=peers).map(|number| format!("n{number}")).collect();
        let config = self.deployment.config_of(&names, has_disk_errors)?;
        Ok(Hosts { config, parameters: parameters.clone(), withheld: Arc::clone(&self.withheld) })
    }

    pub(super) fn snapshot_obstacles(&self) -> Vec<String> {
        self.deployment.snapshot_obstacles()
    }
}

impl Hosts {
    pub(super) fn reusing(self) -> Self {
        Self { config: self.config.reusing(), ..self }
    }
}

fn timer(timer: rumormill_supervisor::Timer) -> Timer {
    Timer { text: Some(format!("{timer:?}")), body: to_raw_value(&timer).expect("a host's timer is JSON") }
}

impl Process {
    pub(super) fn new(cx: &mut Context<'_, Remote>, number: u32) -> Self {
        Self { supervised: Supervised::new(number, Rng::new(cx.rng.next_u64())), number, is_stopping: false }
    }

    pub(super) fn state(&self) -> Result<HostState, String> {
        self.supervised.state()
    }

    /// Runs the host, and returns the child's reply to what it has reported.
    pub(super) fn activate(
        &mut self,
        cx: &mut Context<'_, Remote>,
        hosts: &Hosts,
        object: &Object,
        input: Input<'_>,
    ) -> Result<Reply, Complaint> {
        let foreign = || Complaint::invalid("a host cannot use cx.send or cx.set_timer; use its sockets and its loop");
        self.is_stopping |= matches!(input, Input::Stop);
        let mut next = Some(match input {
            Input::Start => {
                let neighbors: Vec<u64> = cx.neighbors.iter().map(|peer| peer.0).collect();
                let switches_at_locks = cx.situation().has(Behaviour::ThreadPriorities);
                Stimulus::Start(json!([self.number, neighbors, hosts.parameters, switches_at_locks]).to_string())
            }
            Input::Message(from, it) => Stimulus::Packet(PeerId(from.into()), packet_of(it).ok_or_else(foreign)?),
            Input::Timer(it) => Stimulus::Timer(serde_json::from_str(it.body.get()).map_err(|_| foreign())?),
            Input::Request(text) => Stimulus::Order(text.replace('\n', " ")),
            Input::Stop => Stimulus::Stop,
        });
        let masks = cx.config.host.masks();
        let mut state = None;
        while let Some(stimulus) = next.take() {
            let Reaction { reports, has_ended, .. } =
                self.supervised.react(cx, &hosts.config, stimulus, |packet| message(packet, masks), timer);
            for report in reports {
                match serde_json::from_str(&report) {
                    Ok(Report::State(new)) => state = Some(new),
                    Ok(Report::Missed(names)) => {
                        if let Some(why) = names.iter().find_map(|name| hosts.withheld.get(name)) {
                            return Err(Complaint::invalid(format!("n{} {why}", self.number)));
                        }
                    }
                    // A real process would exit with its `main`.
                    Ok(Report::Returned) => {
                        next = self.is_stopping.then_some(Stimulus::Timer(rumormill_supervisor::Timer::StopTimeout))
                    }
                    Err(_) => apply(cx, serde_json::from_str::<Effect>(&report).map_err(|error| error.to_string())?)?,
                }
            }
            if let Some(complaint) = self.supervised.complaint() {
                let advice = if complaint.is_error_exit() { RESTART_ADVICE } else { "" };
                return Err(complaint.reworded(|text| format!("{text}{advice}")));
            }
            if has_ended && !self.is_stopping {
                cx.done();
            }
        }
        let command = Command::Observed(object.handle, cx.now.as_nanos(), cx.monotonic().as_nanos(), state);
        object.submit(&command).reply_to_single(object.handle, &|_| Vec::new())
    }
}

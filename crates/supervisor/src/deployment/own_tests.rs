//! The tests that a project brings along, and what they mean for a plan.

use std::sync::Arc;

use rumormill_core::plan::templates::Command;
use rumormill_core::plan::{Fault, FaultKind, FileSystemModel, Peers, Plan};
use rumormill_core::{Duration, Instant, Value};
use rumormill_sim::{Checks, Settings, Simulation, StopRule};

use super::declared::{Declared, Ready, Servers};
use super::{Deployment, test_templates};
use crate::{Seen, Supervised, await_ready};

const TRIAL_STEP: Duration = Duration::from_millis(100);

/// A trial run goes on while it is within one of these limits of steps and events. So only an idle one gets long.
const TRIAL_LIMITS: [(u32, u64); 2] = [(600, 20_000), (TRIAL_STEPS, 2_000)];
const TRIAL_STEPS: u32 = 6_000;

#[derive(Default)]
pub(crate) struct OwnTests {
    pub commands: Vec<Command>,
    /// Whether the plan waits for `setup_complete`, if that is known.
    pub awaits_setup: Option<bool>,
    /// The messages of the assertions that do not count.
    pub skipped: Vec<String>,
    /// The names of the checks that some run must get to.
    pub must_reach: Vec<String>,
    /// Whether only assertions and commands can show that the programs are right.
    pub needs_checks: bool,
    warnings: Vec<String>,
}

impl OwnTests {
    pub(super) fn of(servers: &Servers) -> Result<Self, String> {
        let mut warnings: Vec<String> = servers.hosts.iter().flat_map(|host| host.notes.clone()).collect();
        let missing = servers.hosts.iter().flat_map(|host| &host.container).flat_map(|container| &container.missing);
        warnings.extend(missing.map(|source| format!("{source} does not exist, so an empty folder is mounted")));
        let mut commands = test_templates::find(&servers.hosts, &mut warnings)?;
        let awaits_setup = servers.setup_complete.or((!commands.is_empty()).then_some(true));
        if servers.workload.is_some() && !std::mem::take(&mut commands).is_empty() {
            warnings.push("the test templates do not run, since the experiment has a workload".into());
        }
        let needs_checks = servers.workload.is_none() && servers.hosts.iter().any(|host| host.from_compose);
        Ok(Self {
            commands,
            awaits_setup,
            skipped: servers.skip_assertions.clone(),
            must_reach: servers.must_reach.clone(),
            needs_checks,
            warnings,
        })
    }
}

fn takes_down(kind: &FaultKind) -> bool {
    matches!(kind, FaultKind::Crash | FaultKind::Kill) || FaultKind::PARTS_OF_CRASH.contains(kind)
}

impl Deployment {
    /// Whether the commands of test templates take the place of calls.
    #[must_use]
    pub fn has_templates(&self) -> bool {
        !self.own_tests.commands.is_empty()
    }

    /// Whether the hosts bring their own tests, in place of clients.
    pub(crate) fn judge_themselves(&self) -> bool {
        self.own_tests.needs_checks || self.has_templates()
    }

    /// Returns what a user should know of a Compose file and its templates.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.own_tests.warnings.clone();
        let spared = (1..).zip(&self.declared).filter(|(number, host)| self.only_tests(*number, host));
        let spared = Vec::from_iter(
            spared.filter(|(number, _)| !self.victims(true).contains(number)).map(|(_, host)| host.name.as_str()),
        );
        if !spared.is_empty() {
            let spared = spared.join(", ");
            warnings.push(format!(
                "if crashes are turned on, they spare the hosts that only run tests ({spared}); `expose` marks a server"
            ));
        }
        warnings
    }

    /// Whether a host has drivers, and no sign of being a server. What it remembers is seldom meant to survive a crash.
    fn only_tests(&self, number: u32, host: &Declared) -> bool {
        let drives =
            self.own_tests.commands.iter().any(|command| command.peer == number && command.role.meets_faults());
        let is_needed = self.declared.iter().flat_map(Declared::predecessors).any(|name| *name == host.name);
        drives && !is_needed && !host.is_server && host.ready.is_none()
    }

    /// Returns the hosts that a nemesis hits by default.
    fn victims(&self, may_crash: bool) -> Vec<u32> {
        let mut hosts = self.numbers(false);
        hosts.retain(|number| !matches!(self.declared(*number).ready, Some(Ready::Exit)));
        let servers = Vec::from_iter(hosts.iter().copied().filter(|&host| !self.only_tests(host, self.declared(host))));
        if may_crash && !servers.is_empty() { servers } else { hosts }
    }

    /// Lets the entries of a plan that name no hosts hit the servers, and call the clients.
    pub fn aim(&self, plan: &mut Plan) {
        // The experiment of a Compose file cannot know whether its images have templates.
        if self.own_tests.needs_checks && !self.has_templates() {
            plan.faults.retain(|timed| !matches!(timed.fault, Fault::Clients(_)));
        }
        for timed in plan.faults.iter_mut().filter(|_| !self.are_nodes()) {
            match &mut timed.fault {
                Fault::Nemesis(nemesis) if nemesis.peers == Peers::All => {
                    nemesis.peers = Peers::Numbers(self.victims(nemesis.kinds.iter().any(takes_down)));
                }
                Fault::Clients(clients) if clients.peers == Peers::All && !self.has_templates() => {
                    clients.peers = Peers::Numbers(self.numbers(true));
                }
                _ => {}
            }
        }
    }

    /// Whether only [a trial](Deployment::try_out) can tell what their tests are.
    #[must_use]
    pub fn needs_trial(&self) -> bool {
        self.own_tests.awaits_setup.is_none() && self.own_tests.needs_checks
    }

    /// Runs the hosts without faults. A wrong guess about `setup_complete` would either disturb a set-up, or let a
    /// workload finish before the first fault. And runs that are too short for a workload's last check must not pass.
    #[must_use]
    pub fn try_out(self: &Arc<Self>) -> Seen {
        let peers = self.declared.len() as u32;
        let mut settings = Settings {
            stop: StopRule::TimeLimit,
            time_limit: TRIAL_STEP * TRIAL_STEPS,
            threads: 1,
            ..Settings::new(0, peers)
        };
        settings.parameters.0.insert("peers".into(), Value::Count(peers.into()));
        settings.plan.disk.latency = Duration::ZERO;
        settings.plan.add_machine_defaults(FileSystemModel::Default, None);
        await_ready(&mut settings.plan, peers);
        // The search reports whatever goes wrong here.
        let Ok(config) = self.config(&settings.parameters) else { return Seen::default() };
        let Ok(mut run) = Simulation::<Supervised>::checked_only(config, settings, &Checks::new(self.properties()))
        else {
            return Seen::default();
        };
        for step in 1..=TRIAL_STEPS {
            let has_ended = run.run_until(Instant::ZERO + TRIAL_STEP * step).is_some();
            if has_ended || TRIAL_LIMITS.iter().all(|&(steps, events)| step >= steps || run.report().events > events) {
                break;
            }
        }
        let hosts = Vec::from_iter((1..=peers).filter_map(|peer| run.state(peer)).map(Supervised::seen));
        Seen {
            has_reported_setup: hosts.iter().any(|host| host.has_reported_setup),
            checks: hosts.iter().flat_map(|host| host.checks.clone()).collect(),
        }
    }
}

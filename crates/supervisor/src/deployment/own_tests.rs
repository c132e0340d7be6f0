//! The tests that a project brings along, and what they mean for a plan.

use std::sync::OnceLock;

use rumormill_core::Duration;
use rumormill_core::plan::templates::Command;
use rumormill_core::plan::{Fault, FaultKind, Peers, Plan};

use super::declared::{Declared, Ready, Servers};
use super::trial::Trial;
use super::{Deployment, test_templates};

#[derive(Default)]
pub(crate) struct OwnTests {
    pub commands: Vec<Command>,
    /// Whether the plan waits for `setup_complete`, if that is known.
    pub awaits_setup: Option<bool>,
    /// The messages of the assertions that do not count.
    pub skipped: Vec<String>,
    /// The names of the checks that some run must get to.
    pub must_reach: Option<Vec<String>>,
    /// Whether only assertions and commands can show that the programs are right.
    pub needs_checks: bool,
    /// Whether only a trial can tell if a program reports `setup_complete`.
    pub guesses_setup: bool,
    pub watches_health: bool,
    pub trial: Option<Trial>,
    /// See [`Servers::compose_options`].
    pub compose_options: Option<Vec<String>>,
    /// See [`Deployment::turn_to_fail`].
    pub turns: OnceLock<Vec<Duration>>,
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
        let has_services = servers.hosts.iter().any(|host| host.from_compose);
        let needs_checks = servers.workload.is_none() && has_services;
        Ok(Self {
            guesses_setup: servers.setup_complete.is_none() && (needs_checks || awaits_setup.is_some()),
            watches_health: has_services && servers.health_checks != Some(false),
            trial: servers.trial.clone(),
            compose_options: servers.compose_options.clone(),
            turns: OnceLock::new(),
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

    /// Returns what a user should know of these programs, and of a search of them.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.own_tests.warnings.clone();
        warnings.extend(self.remarks_on_tests());
        warnings.extend(self.mutant_warning());
        warnings.extend(self.tactics_warning.clone());
        let spared = (1..).zip(&self.declared).filter(|(number, host)| self.only_tests(*number, host));
        let spared = Vec::from_iter(
            spared.filter(|(number, _)| !self.victims(true).contains(number)).map(|(_, host)| host.name.as_str()),
        );
        if !spared.is_empty() {
            let spared = spared.join(", ");
            warnings.push(format!("crashes spare the hosts that only run tests ({spared}); `expose` marks a server"));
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
    pub(super) fn victims(&self, may_crash: bool) -> Vec<u32> {
        let mut hosts = self.numbers(false);
        hosts.retain(|number| !matches!(self.declared(*number).ready, Some(Ready::Exit)));
        let servers = Vec::from_iter(hosts.iter().copied().filter(|&host| !self.only_tests(host, self.declared(host))));
        if may_crash && !servers.is_empty() { servers } else { hosts }
    }

    /// Whether a host's own settings allow that it is killed.
    #[must_use]
    pub fn may_be_killed(&self, number: u32) -> bool {
        self.declared(number).crashes != Some(false)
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
                    let may_crash = nemesis.kinds.iter().any(takes_down);
                    let mut victims = self.victims(may_crash);
                    victims.retain(|number| !may_crash || self.may_be_killed(*number));
                    nemesis.peers = Peers::Numbers(victims);
                }
                Fault::Clients(clients) if clients.peers == Peers::All && !self.has_templates() => {
                    clients.peers = Peers::Numbers(self.numbers(true));
                }
                _ => {}
            }
        }
    }
}

//! Runs the services without faults, to learn what no file says: where they listen, which of them end by themselves,
//! whether one reports `setup_complete`, how often the team's tests can run, and whether its requests work.
//!
//! The results become arguments of `servers(..)`, so a saved failure has them.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::plan::FileSystemModel;
use rumormill_core::{Duration, Instant};
use rumormill_sim::{Checks, Settings, Simulation, StopRule};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::Deployment;
use crate::roles::tester::Tester;
use crate::{Rehearsed, Seen, Supervised};

/// A trial goes on while it is within one of these limits of seconds and events. So only an idle one gets long.
const LIMITS: [(u32, u64); 2] = [(60, 20_000), (600, 2_000)];

/// It waits this many seconds for what a service has yet to show. That is longer than any row of the table.
const TIMEOUT: u32 = 190;

/// What happens within this many seconds belongs to a service's start, for which the faults wait.
const START: u32 = 120;

/// No trial has more seconds than this.
const SECONDS_MAX: u32 = 4 * 3600;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Trial {
    /// After how many seconds all hosts were ready, if they were.
    pub ready_after: Option<u32>,
    /// Whether a program has used an SDK of Antithesis, and so knows that faults are coming.
    pub has_harness: bool,
    /// Whether the requests of `http_client(..)` have been tried.
    pub has_rehearsed: bool,
    /// The fields of [`Rehearsed`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub mentions: BTreeMap<String, u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirect: Option<String>,
    pub hosts: BTreeMap<String, Usual>,
}

/// What a host does without faults.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Usual {
    pub ports: Vec<u16>,
    /// For how many seconds it had run at the trial's end. `None` if it ends by itself.
    pub runs_for: Option<u32>,
    /// Whether it does its work at the start and exits, as a migration does.
    pub is_task: bool,
    /// Whether it is optional, and does not get ready.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_left_out: bool,
    pub suite: Option<Suite>,
}

/// The team's tests on one host.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Suite {
    pub repeats: Repeats,
    pub milliseconds: u32,
}

/// How often tests pass on one database.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Repeats {
    #[default]
    Never,
    Once,
    /// Again after a whole run, but not after one that was cut short.
    Whole,
    Freely,
}

impl Deployment {
    /// Whether there is more that only [a trial](Deployment::arguments_from_trial) can tell.
    #[must_use]
    pub fn needs_trial(&self) -> bool {
        match &self.own_tests.trial {
            None => self.own_tests.guesses_setup || self.own_tests.watches_health || self.has_requests(),
            Some(trial) => self.has_untried_tests() || self.has_requests() && !trial.has_rehearsed,
        }
    }

    fn has_untried_tests(&self) -> bool {
        (1..).zip(&self.declared).any(|(number, host)| host.has_tests() && self.usual(number).suite.is_none())
    }

    /// Says what the next trial is for.
    #[must_use]
    pub fn purpose_of_trial(&self) -> &'static str {
        match self.own_tests.trial {
            None => "running the services once without faults, to see what they do",
            Some(_) if self.has_untried_tests() => "running the tests without faults, to see whether they can repeat",
            Some(_) => "sending the requests without faults, to see whether they work",
        }
    }

    /// Runs the hosts without faults, and returns what their programs have reported.
    #[must_use]
    pub fn try_out(self: &Arc<Self>) -> Seen {
        self.try_services().0
    }

    /// Runs the next trial, and returns the arguments of `servers(..)` that say what it has shown. A wrong guess about
    /// `setup_complete` would either disturb a set-up, or let a workload finish before the first fault. And runs that
    /// are too short for a workload's last check must not pass.
    ///
    /// # Errors
    /// When the requests of `http_client(..)` do not work.
    pub fn arguments_from_trial(self: &Arc<Self>) -> Result<Map<String, Value>, String> {
        // The tests can wait for the services only once the ports of those are known.
        if let Some(trial) = self.own_tests.trial.clone() {
            let trial = if self.has_untried_tests() { self.try_tests(trial) } else { self.try_requests(trial)? };
            return Ok(Map::from_iter([("trial".into(), json!(trial))]));
        }
        let (seen, trial) = self.try_services();
        let mut arguments = Map::from_iter([("trial".into(), json!(trial))]);
        if self.own_tests.guesses_setup {
            arguments.insert("setup_complete".into(), seen.has_reported_setup.into());
            if !self.has_templates() && self.own_tests.must_reach.is_none() {
                arguments.insert("must_reach".into(), json!(seen.checks));
            }
        }
        Ok(arguments)
    }

    /// Returns what the rehearsal of `http_client(..)` has found out.
    pub(super) fn rehearsed(&self) -> Rehearsed {
        match &self.own_tests.trial {
            Some(trial) => Rehearsed { mentions: trial.mentions.clone(), redirect: trial.redirect.clone() },
            None => Rehearsed::default(),
        }
    }

    pub(crate) fn usual(&self, number: u32) -> &Usual {
        static UNKNOWN: Usual =
            Usual { ports: Vec::new(), runs_for: None, is_task: false, is_left_out: false, suite: None };
        let trial = self.own_tests.trial.as_ref();
        trial.and_then(|trial| trial.hosts.get(&self.declared(number).name)).unwrap_or(&UNKNOWN)
    }

    /// Calls `goes_on` each second with the seconds, the events and the hosts. The search reports what goes wrong here.
    fn run_calmly(self: &Arc<Self>, mut goes_on: impl FnMut(u32, u64, &[&Supervised]) -> bool) {
        let peers = self.declared.len() as u32;
        let time_limit = Duration::from_secs(SECONDS_MAX.into());
        let mut settings = Settings { stop: StopRule::TimeLimit, time_limit, threads: 1, ..Settings::new(0, peers) };
        settings.parameters.0.insert("peers".into(), rumormill_core::Value::Count(peers.into()));
        settings.plan.disk.latency = Duration::ZERO;
        settings.plan.network.latency = rumormill_core::plan::Latency::Constant(Duration::from_millis(3));
        settings.plan.add_machine_defaults(FileSystemModel::Default, None);
        let Ok(mut config) = self.config(&settings.parameters) else { return };
        config.is_trial = true;
        config.is_rehearsal = self.own_tests.trial.is_some() && !self.has_untried_tests();
        let checks = Checks::new(self.properties());
        let Ok(mut run) = Simulation::<Supervised>::checked_only(config, settings, &checks) else { return };
        for second in 1..SECONDS_MAX {
            let has_ended = run.run_until(Instant::ZERO + Duration::from_secs(second.into())).is_some();
            let hosts = Vec::from_iter((1..=peers).filter_map(|peer| run.state(peer)));
            if !goes_on(second, run.report().events, &hosts) || has_ended {
                return;
            }
        }
    }

    fn try_services(self: &Arc<Self>) -> (Seen, Trial) {
        let mut seen = Seen::default();
        let mut trial = Trial::default();
        let start_max = TIMEOUT + self.start_allowance().as_secs().min(SECONDS_MAX.into()) as u32;
        self.run_calmly(|second, events, hosts| {
            if hosts.iter().all(|host| !host.is_awaited()) {
                trial.ready_after.get_or_insert(second);
            }
            let since_ready = second - trial.ready_after.unwrap_or(second);
            let mut is_unclear = false;
            for host in hosts {
                seen.has_reported_setup |= host.seen().has_reported_setup;
                seen.checks.extend(host.seen().checks.iter().cloned());
                trial.has_harness |= host.has_reported();
                let declared = self.declared(host.number);
                let usual = trial.hosts.entry(declared.name.clone()).or_default();
                usual.is_left_out = host.is_left_out;
                let is_running = !host.has_ended_well && !host.fate.has_ended && declared.is_under_test();
                usual.runs_for = is_running.then(|| second.saturating_sub(host.started_at.as_secs_f64() as u32));
                if since_ready <= START {
                    usual.ports.clone_from(&host.ports);
                    let is_done = host.fate.has_ended && !declared.policy(true).restarts(host.fate);
                    usual.is_task = is_done && (!host.fate.has_failed || self.looks_like_test(declared));
                }
                usual.ports.retain(|port| is_running && host.ports.contains(port));
                is_unclear |= is_running && usual.ports.is_empty() && declared.probing.is_none();
            }
            match trial.ready_after {
                None => second < start_max,
                Some(_) if self.has_templates() && seen.has_reported_setup => false,
                Some(_) if (is_unclear || self.has_templates()) && since_ready < TIMEOUT => true,
                Some(_) => LIMITS.iter().any(|&(seconds, most)| since_ready < seconds && events <= most),
            }
        });
        (seen, trial)
    }

    fn try_tests(self: &Arc<Self>, mut trial: Trial) -> Trial {
        let testers = Vec::from_iter(self.declared.iter().enumerate().filter(|(_, host)| host.has_tests()));
        let mut found = vec![None; testers.len()];
        self.run_calmly(|second, _, hosts| {
            found = testers.iter().map(|(index, _)| hosts.get(*index)?.role::<Tester>()?.finding()).collect();
            let is_early = trial.ready_after.is_some_and(|seconds| second < seconds.saturating_add(TIMEOUT));
            found.iter().any(Option::is_none) && (is_early || hosts.iter().all(|host| !host.is_awaited()))
        });
        for ((_, host), suite) in testers.iter().zip(found) {
            trial.hosts.entry(host.name.clone()).or_default().suite = Some(suite.unwrap_or_default());
        }
        trial
    }

    fn try_requests(self: &Arc<Self>, trial: Trial) -> Result<Trial, String> {
        let mut verdict = None;
        self.run_calmly(|_, _, hosts| {
            verdict = hosts.iter().find_map(|host| host.rehearsal.clone());
            verdict.is_none() && trial.ready_after.is_some()
        });
        match verdict.transpose() {
            Err(why) => Err(format!("the requests do not work even without faults: {}", self.masks.mask(&why))),
            Ok(rehearsed) => {
                let Rehearsed { mentions, redirect } = rehearsed.unwrap_or_default();
                Ok(Trial { has_rehearsed: true, mentions, redirect, ..trial })
            }
        }
    }
}

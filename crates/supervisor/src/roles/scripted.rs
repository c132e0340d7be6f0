//! A run that plays a [scenario](rumormill_core::plan::is_scenario). Another crate supplies its script, so that tests of
//! tokio code need no parsers of HTTP and SQL.

use std::sync::Arc;

use rumormill_core::facts::{Complaint, Site};
use rumormill_core::plan::{Judgement, SiteSet, Strike};
use rumormill_core::{Duration, Instant};
use rumormill_kernel::net::Packet;
use rumormill_sim::{Checks, Settings, Simulation};

use super::{Cx, Role};
use crate::deployment::policy::Restart;
use crate::deployment::trial::Repeats;
use crate::{Config, Deployment, Supervised, Timer};

/// Directs one run from the host of the tests, and sees what all hosts do.
pub trait Script: Send + Sync {
    /// Returns the role of the host that has the tests.
    fn role(self: Arc<Self>) -> Box<dyn Role>;

    /// Returns the seed from which the hosts draw their random numbers now, or 0 if they keep their own.
    fn seed(&self) -> u64;

    /// Returns whether a packet arrives. It may change the packet.
    fn passes(&self, from: u32, to: u32, packet: &mut Packet) -> bool;

    /// Returns the sites of a host that it wants to [visit](Script::visit_site) now.
    fn watched_sites(&self, host: u32) -> SiteSet;

    /// Returns the strike at a site, if there is one.
    fn visit_site(&self, host: u32, site: &Site) -> Option<Strike>;
}

/// A host that the script can [restart](Supervised::order_restart).
pub(super) struct Restartable;

impl Role for Restartable {
    fn on_message(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, _: &str) {
        cx.note(format_args!("{} is killed, and starts again", host.name(cx.config)));
        cx.set_timer(Duration::ZERO, Timer::Restart);
    }
}

impl Config {
    /// Makes the hosts fit for a scenario. Their health is left to the table, so a service that exits just starts again.
    pub(crate) fn prepare_for_scenario(&mut self) {
        self.watches_health = false;
        for host in &mut self.hosts {
            // Tests often reach their service on localhost.
            host.addresses.exposes_loopback = true;
            if self.deployment.usual(host.number).runs_for.is_some() {
                host.policy.restart = Restart::Always;
                host.policy.restarts_max = u32::MAX;
            }
        }
    }

    /// Sets the script of a scenario.
    pub fn set_script(&self, script: Arc<dyn Script>) {
        _ = self.script.set(script);
    }
}

impl Deployment {
    /// Whether it is a Compose file with tests, whose requests can make scenarios.
    #[must_use]
    pub fn has_scenarios(&self) -> bool {
        self.is_plain() && self.tester().is_some()
    }

    /// Whether its tests have failed in the trial, which has no faults.
    #[must_use]
    pub fn have_tests_failed(&self) -> bool {
        let suite = self.tester().and_then(|tester| self.usual(tester).suite);
        suite.is_some_and(|suite| suite.repeats == Repeats::Never)
    }

    /// Runs a script with the settings of a scenario. Only the script has the result.
    pub fn run_script(self: &Arc<Self>, settings: &Settings, script: Arc<dyn Script>) {
        let (Ok(config), Some(tester)) = (self.config(&settings.parameters), self.tester()) else { return };
        config.set_script(script);
        let checks = Checks::new(self.properties());
        let Ok(mut run) = Simulation::<Supervised>::checked_only(config.reusing(), settings.clone(), &checks) else {
            return;
        };
        // A service that never gets ready would keep the run going until its time limit.
        let mut time = Instant::ZERO;
        while run.run_until(time).is_none() && run.state(tester).is_none_or(|host| host.verdict.is_none()) {
            time = time + Duration::from_secs(10);
        }
    }
}

impl Supervised {
    /// Has a host's processes killed, and its command started again. The plan has no entry for that, since the moment
    /// depends on the code, which may have changed when a saved failure runs again.
    pub fn order_restart(&self, cx: &mut Cx<'_>, host: u32) {
        cx.send_to(host, self.message("restart".into(), "restart".into()));
    }

    /// Ends the run of a script.
    pub fn end_script(&mut self, cx: &mut Cx<'_>, verdict: Result<Judgement, Complaint>) {
        self.verdict = Some(verdict);
        cx.done();
    }

    /// Returns what the scenario that this host has played shows, unless it has failed.
    #[must_use]
    pub fn judgement(&self) -> Option<Judgement> {
        self.verdict.clone()?.ok()
    }
}

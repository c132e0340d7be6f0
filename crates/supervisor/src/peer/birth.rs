//! What a host's life begins with, and each start of its command.

use std::sync::Arc;

use rumormill_core::behaviour::Behaviour;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{Ending, Timing};
use rumormill_core::{Context, Rng};
use rumormill_kernel::linux::INIT;

use super::Supervised;
use crate::deployment::policy::Fate;
use crate::lock;
use crate::machine::activation::{Birth, Cause};
use crate::reuse::shared_start::{self, Starting};
use crate::roles::{self, Start};

/// Whether the hosts take the reports of Antithesis's SDKs.
fn has_sdk(cx: &Context<'_, Supervised>) -> bool {
    cx.config.hazards.is_some() && cx.situation().has(Behaviour::SdkReports)
}

impl Supervised {
    /// Starts the host. `order` is the first of a hosted program.
    pub(crate) fn boot(&mut self, cx: &mut Context<'_, Self>, order: Option<String>) {
        cx.show_name(self.name(cx.config));
        self.lives = Arc::downgrade(&cx.config.lives);
        if let Some((workload, seed)) = cx.config.deployment.workload.as_ref().zip(cx.config.seed.get()) {
            cx.config.mix.get_or_init(|| workload.mix(*seed, cx.situation().is_stress));
        }
        self.begin_startup(cx);
        self.set_has_left(cx.config, self.has_finished(cx.config));
        self.roles = roles::cast(cx.config, self.number);
        if has_sdk(cx) {
            self.declare_checks(cx);
        }
        let had_moved = cx.config.has_moved(self.number);
        let birth = Birth { order, ..self.birth(cx) };
        if cx.config.has_moved(self.number) != had_moved {
            cx.note(format_args!(
                "{} has the new address {}",
                birth.host.name,
                birth.host.addresses.of(self.number, false)
            ));
        }
        self.tell_roles(|role, host| role.on_boot(host, cx));
        if !self.roles.iter().any(|role| role.has_own_target()) && !self.is_awaited() {
            cx.done();
        }
        if !birth.is_idle {
            self.begin_command(cx, Start::Boot);
        }
        self.activate(cx, Some(Cause::Boot(birth.into())), None);
    }

    /// Ends the previous life, and returns what the next begins with.
    fn birth(&mut self, cx: &mut Context<'_, Self>) -> Birth {
        let mut rng = self.rng.clone();
        // What a power cut tears must not depend on the earlier ones, which shrinking removes.
        if self.spec(cx.config).draws_by_time
            && cx.situation().has(Behaviour::DrawsByTime)
            && cx.situation().incarnation > 0
        {
            rng = Rng::new(hash(&(cx.config.seed.get(), self.number, cx.monotonic().as_nanos())));
        }
        self.timing = cx.situation().timing;
        if self.timing != Timing::default() {
            rng = Rng::new(self.timing.vary(rng.next_u64()));
        }
        let power_cut_seed = cx.config.deployment.has_power_cuts.then(|| rng.next_u64());
        // Release 0.1.2 drew a number here, and its saved failures need those that follow.
        rng.next_u64();
        let mut boot = self.driver.boot(cx, power_cut_seed.unwrap_or(0), rng);
        // Its random numbers say all that the timing means to a machine.
        boot.situation.timing = Timing::default();
        boot.situation.clock_setback = 0;
        boot.situation.is_disturbed = false;
        // A stress run shares its start with other runs, and interleaves only after it.
        let is_under_test =
            !cx.config.deployment.are_nodes() && cx.config.deployment.declared(self.number).is_under_test();
        self.awaits_interleaving = std::mem::take(&mut boot.situation.is_stress) && is_under_test;
        if cx.config.deployment.traits_of(self.number).keeps_files || cx.config.intact_host == Some(self.number) {
            boot.situation.ending = Ending::Kill;
        }
        // Only shared volumes need it, and other hosts would miss the cache for nothing.
        if self.spec(cx.config).container.is_none() {
            boot.situation.powerless = 0;
        }
        // A first life must not depend on it, since seeds share that.
        if std::mem::take(&mut boot.situation.has_durable_start) && boot.situation.incarnation > 0 {
            boot.situation.durable_until = Some(lock(&cx.config.first_starts)[self.number as usize - 1]);
        }
        let mut own_seed = None;
        // Its end may be unknown yet, and must not keep runs from sharing their outcomes.
        if let Some(mut start) = boot.situation.shared_start.take() {
            self.starting = Some(Starting::new(boot.rng.next_u64(), cx.monotonic().as_nanos()));
            match boot.situation.incarnation {
                0 => (boot.power_cut_seed, start.seed) = (0, self.timing.vary_start(start.seed)),
                _ => own_seed = Some(boot.rng.next_u64()),
            }
            boot.rng = shared_start::rng_of(start, self.number, boot.situation.incarnation);
        }
        let mut remains = lock(&cx.config.lives).renew(self.number).unwrap_or_else(|why| self.refuse(cx.config, why));
        if self.needs_setup(cx) {
            self.driver.erase(cx, &mut boot);
            remains = Default::default();
        }
        let mut host = self.spec(cx.config).under(cx.situation().behaviours());
        if std::mem::take(&mut boot.situation.has_moved) && cx.config.deployment.may_move(self.number) {
            cx.config.deployment.move_to_spare(&mut host).unwrap_or_else(|why| self.refuse(cx.config, why));
            self.set_has_moved(cx.config, true);
        } else {
            self.set_has_moved(cx.config, false);
        }
        host.policy.defers_errors = cx.config.deployment.is_plain() && self.is_always_watched(cx) && !host.is_client;
        if let Some(words) = cx.planned_command() {
            host.set_command(self.resolve(cx.config, &words));
        }
        if has_sdk(cx) {
            host.add_sdk_variables();
        }
        let watch = cx.config.watch.clone().and_then(|(number, watch)| (number == self.number).then_some(watch));
        let is_idle = !self.startup.has_started_command();
        Birth { host, boot, remains, pid: self.next_pid(cx), own_seed, order: None, is_idle, watch }
    }

    /// Prepares for a start of the host's command.
    pub(super) fn begin_command(&mut self, cx: &mut Context<'_, Self>, start: Start) {
        self.fate = Fate::default();
        self.set_has_left(cx.config, false);
        self.last_exit = None;
        self.started_at = cx.monotonic();
        self.tell_roles(|role, host| role.on_command_start(host, cx, start));
    }

    pub(super) fn next_pid(&self, cx: &Context<'_, Self>) -> u32 {
        let declared = cx.config.deployment.declared(self.number);
        if declared.container.is_some() && !declared.init && cx.situation().has(Behaviour::DockerRuntime) {
            return INIT;
        }
        let fixed = self.roles.iter().find_map(|role| role.fixed_pid());
        fixed.unwrap_or_else(|| lock(&cx.config.lives).next_pid(self.number, cx.situation().behaviours()))
    }
}

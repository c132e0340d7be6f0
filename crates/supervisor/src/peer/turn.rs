//! One turn of a host's programs: activations go to its machine, and their outcomes to the simulator and the roles.

use rumormill_core::Context;
use rumormill_core::behaviour::Behaviour;
use rumormill_core::coverage::hash;
use rumormill_core::escape::without_colours;
use rumormill_core::plan::{SiteSet, Strike};
use rumormill_kernel::driver::{Clocks, Input};
use rumormill_kernel::linux::REPORT_STREAM;

use super::Supervised;
use super::events::{Body, Message, Timer};
use super::log::Log;
use crate::machine::activation::{Activation, Cause, Outcome, Question};
use crate::machine::harness::REMARKS;
use crate::machine::sdk::{GREETING, STOP_STREAM};
use crate::reuse::shared_start::Starting;
use crate::{PROJECT, lock};

/// Threads wake at multiples of this many nanoseconds, which saves the events of short sleeps.
const TIMER_SLACK: u64 = 500_000;

/// The most exits of one activation that become notes.
const NOTES_MAX: usize = 200;

impl Supervised {
    pub(super) fn run(&mut self, cx: &mut Context<'_, Self>, input: Option<Input>) {
        self.activate(cx, input.map(Cause::Input), None);
    }

    /// Runs the program, and goes on while the harness has more input for it. `timer` is that of `Driver::clocks`.
    pub(super) fn activate(&mut self, cx: &mut Context<'_, Self>, mut cause: Option<Cause>, timer: Option<u64>) {
        debug_assert!(!self.roles.is_empty() || self.fate.is_stopping, "a role never runs the programs itself");
        let config = cx.config;
        if let Some(why) = &self.refusal {
            self.refuse(config, why.clone());
        }
        let clocks = self.driver.clocks(cx, timer);
        self.assertions.guidance.clear();
        self.reached.clear();
        self.tell_roles(|role, _| role.on_wake());
        while let Some(cause) = cause
            .take()
            .or_else(|| self.continue_startup(cx, clocks.monotonic))
            .or_else(|| self.take_input(clocks))
            .or_else(|| self.step_roles(cx))
        {
            if let Some(Starting { own_seed, .. }) =
                self.starting.take_if(|starting| starting.is_over(clocks.monotonic, cx.situation().shared_start))
            {
                self.outcome_of(cx, Activation::new(Clocks::default(), Cause::Reseed(own_seed)));
            }
            if let Some(seed) = self.take_new_timing(cx) {
                self.outcome_of(cx, Activation::new(Clocks::default(), Cause::Reseed(seed)));
            }
            if self.awaits_interleaving && self.starting.is_none() && !matches!(cause, Cause::Boot(_)) {
                self.awaits_interleaving = false;
                let seed = hash(&(config.seed.get(), self.number, cx.situation().incarnation));
                self.outcome_of(cx, Activation::new(Clocks::default(), Cause::Interleave(seed)));
            }
            if let Some(script) = config.script.get()
                && std::mem::replace(&mut self.script_seed, script.seed()) != script.seed()
            {
                let seed = hash(&(script.seed(), self.number));
                self.outcome_of(cx, Activation::new(Clocks::default(), Cause::Reseed(seed)));
            }
            // Seeds that watched other sites could not share their start.
            let is_shared = self.starting.is_some() && cx.situation().incarnation == 0;
            let watched = match config.script.get() {
                Some(script) => script.watched_sites(self.number),
                None if is_shared => SiteSet::default(),
                None => cx.watched_sites(),
            };
            let updates = self.roles.iter().find_map(|role| role.missed_updates(config)).unwrap_or_default();
            let is_in_first_start = self.is_in_first_start(cx);
            let mut outcome = self.outcome_of(cx, Activation { clocks, cause, watched, is_shared, updates });
            self.update_ports(config, &mut outcome);
            self.route(cx, &mut outcome.effects.packets);
            if is_in_first_start {
                self.extend_first_start(cx, &outcome);
            }
            self.tell_roles(|role, host| role.on_outcome(host, cx, &outcome.lines, &outcome.updates));
            self.ports.clone_from(&outcome.ports);
            self.watch_startup(cx, &outcome);
            if !outcome.safeguards.is_empty() && config.deployment.declared(self.number).is_under_test() {
                lock(&config.deployment.safeguards).merge(std::mem::take(&mut outcome.safeguards));
            }

            self.steps = self.steps.max(outcome.steps);
            self.await_loop(cx, outcome.oldest_loop);
            self.reached.extend(config.deployment.code_coverage.add(std::mem::take(&mut outcome.reached)));
            self.tail.omissions.clone_from(&outcome.recent_omissions);
            let Outcome { mut effects, lines, calls, fate, accepted, failure, is_busy, ended_jobs, .. } = outcome;
            if let Some(starting) = &mut self.starting {
                starting.is_busy = is_busy;
            }
            self.calls = calls;
            // The simulator's disk would lose the latest records in a crash, without the kernel's account of each loss.
            // That of hosted code has a latency, for which its packets must not wait.
            let is_lossless = config.deployment.code.is_none() && cx.situation().has(Behaviour::LosslessJournal);
            for record in &mut effects.journal {
                record.is_awaited |= is_lossless;
            }
            effects.deadline = effects.deadline.and_then(|time| time.checked_next_multiple_of(TIMER_SLACK));
            let message = |packet| Message(Body::Packet(packet), calls).with_masks(config.masks());
            self.driver.apply(cx, effects, message, Timer::Kernel);
            self.read_lines(cx, lines);
            self.last_exit = accepted.last().cloned().or(self.last_exit.take());
            accepted.into_iter().take(NOTES_MAX).for_each(|exit| cx.note(format_args!("{} {exit}", self.name(config))));
            let has_failed = failure.is_some();
            self.judge(cx, failure, fate);
            if has_failed {
                return;
            }
            ended_jobs.iter().for_each(|(job, end)| self.end_job(cx, job, end));
        }
    }

    /// Keeps the run going until a loop has ended or counts as endless. One that begins meanwhile is not awaited, since
    /// a correct program may always be in some loop.
    fn await_loop(&mut self, cx: &mut Context<'_, Self>, first_step: Option<u64>) {
        let Some(first_step) = first_step else { return };
        if !cx.is_past_end() {
            self.awaits_loops_before = self.steps;
        }
        if first_step < self.awaits_loops_before {
            cx.delay_end();
        }
    }

    /// Returns the seed of the host's further choices, once after each [retiming](rumormill_core::plan::Fault::Retime).
    fn take_new_timing(&mut self, cx: &Context<'_, Self>) -> Option<u64> {
        let timing = cx.situation().timing;
        let is_new = self.starting.is_none() && std::mem::replace(&mut self.timing, timing) != timing;
        is_new.then(|| hash(&(timing, self.number, cx.situation().incarnation)))
    }

    fn take_input(&mut self, clocks: Clocks) -> Option<Cause> {
        if self.starting.as_ref().is_some_and(|starting| starting.holds_input(clocks.monotonic)) {
            return None;
        }
        let text: String = self.roles.iter_mut().map(|role| role.take_input()).collect();
        (!text.is_empty()).then_some(Cause::Input(Input::Text(text)))
    }

    fn outcome_of(&self, cx: &Context<'_, Self>, activation: Activation) -> Outcome {
        let answer = |question: &Question| match question {
            Question::FaultPoint(name) => cx.fault_point(name).then_some(Strike::Fail),
            Question::Site(site) if let Some(script) = cx.config.script.get() => script.visit_site(self.number, site),
            Question::Site(site) => cx.visit_site(site),
            Question::Host(query) if self.answer(cx.config, *query) => Some(Strike::Fail),
            Question::Host(_) => None,
        };
        let outcome = lock(&cx.config.lives).activate(self.number, activation, &answer);
        outcome.unwrap_or_else(|why| self.refuse(cx.config, why))
    }

    pub(super) fn read_lines(&mut self, cx: &mut Context<'_, Self>, lines: Vec<(u8, String)>) {
        let mut log = Log::default();
        for (stream, line) in lines {
            if self.read_line(cx, stream, &line) {
                let plain = without_colours(&line).replace(PROJECT, ".");
                let line = cx.config.masks().mask(&plain);
                log.add(cx, &line);
                self.tail.push(&line);
            }
        }
        log.finish(cx);
    }

    /// Returns whether the line belongs in the log.
    fn read_line(&mut self, cx: &mut Context<'_, Self>, stream: u8, line: &str) -> bool {
        match stream {
            STOP_STREAM => self.ask_for_quiet(cx, line),
            _ if line.is_empty() || line.starts_with(GREETING) => {}
            REPORT_STREAM => return self.read_report(cx, line),
            REMARKS => cx.note(&*cx.config.masks().mask(line)),
            _ => return self.ask_roles(|role, host| role.takes_line(host, cx, stream, line).then_some(())).is_none(),
        }
        false
    }
}

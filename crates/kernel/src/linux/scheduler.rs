//! Draws the next thread after each system call, and decides when a host's work takes virtual time.

mod jitter;
mod priorities;
mod readings;

use rumormill_core::Rng;
use rumormill_core::behaviour::Behaviour;
use rumormill_core::rng::mix;

use super::prelude::*;
use super::wait::{State, Then, Unfinished, Wait};
use super::{Call, Completion, Guest, Step, Stop, calls};

pub use jitter::Jitter;
pub use priorities::Priorities;

/// The probabilities that a thread keeps running after a call. Each start draws one, since some races need many
/// switches and others a long undisturbed run.
const STICKINESS: [f64; 3] = [0.0, 0.8, 0.99];

/// A host that takes this many steps without becoming idle is charged some virtual time. That time doubles while it stays
/// busy, so that a loop that waits for the clock ends, and one that never ends is cheap to simulate.
const BUSY_STEPS: u32 = 2_000;
const BUSY_TIME_MAX: u64 = 128 * MILLISECOND;

/// The time for which a host may stand still after it has changed a file. Otherwise all calls of a step would happen at
/// one instant, and no kill could come between a truncation and the write that follows it.
const FILE_CHANGE_TIME: u64 = MILLISECOND / 4;

/// After writing this much to files or its output, a host stands still for a nanosecond per byte. That bounds what one
/// activation hands to the simulator.
const BURST_BYTES: u64 = 4 << 20;

/// A disk takes this long to sync. A crash in that time finds nothing synced yet.
const SYNC_TIME: std::ops::Range<u64> = MILLISECOND / 2..4 * MILLISECOND;

/// What each call adds to the CPU clocks.
const CALL_CPU_TIME: u64 = 500;

/// How often a thread may poll in vain, or yield, before each further round takes time.
const FREE_POLLS: u32 = 8;
const FREE_YIELDS: u32 = 200;
const POLL_DELAY_MAX: u64 = 10 * MILLISECOND;

#[derive(Clone)]
pub struct Scheduler {
    pub rng: Rng,
    /// What `rng` began with.
    seed: u64,
    /// The time from which the draws [last began](Kernel::draw_by_time), and those for the disk since then.
    instant: Option<(u64, Rng)>,
    stickiness: f64,
    pub jitter: Option<Jitter>,
    /// See [`Kernel::keep_switch_points`].
    free_passes: u32,
    call_counts: jitter::CallCounts,
    /// If set, they choose the next thread in place of the stickiness.
    pub priorities: Option<Priorities>,
    /// The thread that has just run, unless it has given up its turn.
    last: Option<Tid>,
    /// The monotonic time until which the host stands still, and the last such time for being busy.
    busy_until: u64,
    busy_time: u64,
    /// For how long a fault stops all threads, from the end of this step.
    pub freeze: Option<u64>,
    /// Whether all threads stand still until further notice.
    is_frozen: bool,
    /// How many more steps the host can take before it counts as busy.
    steps_left: u32,
    /// The changes of files since the host was last idle, and the bytes written since it last stood still.
    file_changes: u32,
    pub written_bytes: u64,
    /// Counts the steps after which a thread that polls memory may find something new.
    work: u64,
    /// No wait or timer ends before this monotonic time.
    next_review: u64,
    /// The processes that a signal has killed, with that signal.
    pub doomed: Vec<(Pid, i32)>,
}

impl Scheduler {
    pub fn new(rng: &mut Rng) -> Self {
        let seed = rng.next_u64();
        let stickiness = STICKINESS[rng.below(STICKINESS.len() as u64) as usize];
        Self {
            rng: Rng::new(seed),
            seed,
            instant: None,
            stickiness,
            jitter: None,
            free_passes: 0,
            call_counts: jitter::CallCounts::default(),
            priorities: None,
            last: None,
            busy_until: 0,
            busy_time: 0,
            freeze: None,
            is_frozen: false,
            steps_left: 0,
            file_changes: 0,
            written_bytes: 0,
            work: 0,
            next_review: 0,
            doomed: Vec::new(),
        }
    }

    pub fn reseed(&mut self, rng: &mut Rng) {
        Self { rng: self.rng, seed: self.seed, instant: self.instant, stickiness: self.stickiness, .. } =
            Self::new(rng);
    }

    pub fn draw_sync_time(&mut self) -> u64 {
        let rng = self.instant.as_mut().map_or(&mut self.rng, |(_, of_disk)| of_disk);
        SYNC_TIME.start + rng.below(SYNC_TIME.end - SYNC_TIME.start)
    }

    /// Says that something is due at this monotonic time.
    pub fn review_at(&mut self, time: u64) {
        self.next_review = self.next_review.min(time);
    }

    /// Counts a change of a file, and returns whether it takes time. The nth does with probability 2/n, so that a
    /// program that writes much is hardly slowed down.
    fn stands_still(&mut self) -> bool {
        self.file_changes += 1;
        self.rng.chance(2.0 / f64::from(self.file_changes))
    }
}

/// Returns a delay that doubles with each round.
fn back_off(round: u32, max: u64) -> u64 {
    (FILE_CHANGE_TIME << round.min(16)).min(max)
}

impl Kernel {
    /// Makes the next choices depend on the time, and not on how many came before. Then a race still happens after
    /// shrinking has removed unrelated work.
    pub fn draw_by_time(&mut self, time: u64) {
        let scheduler = &mut self.scheduler;
        if scheduler.instant.as_ref().is_none_or(|(last, _)| *last != time) {
            scheduler.rng = Rng::new(mix(scheduler.seed ^ mix(time)));
            scheduler.instant = Some((time, Rng::new(scheduler.rng.next_u64())));
        }
    }

    /// Stops all threads, or lets them go on, as the freezer of a control group does. The network keeps working.
    pub fn set_frozen(&mut self, is_frozen: bool) {
        self.scheduler.is_frozen = is_frozen;
    }

    /// Whether a thread exists, and is neither stopped nor frozen.
    #[must_use]
    pub fn is_scheduled(&self, tid: Tid) -> bool {
        !self.scheduler.is_frozen && self.threads.get(&tid).is_some_and(|thread| !thread.is_stopped)
    }

    /// Runs the threads until all of them wait, or the host stands still.
    pub(super) fn run_threads(&mut self, guest: &mut dyn Guest) -> Result<(), Stop> {
        if self.clocks.monotonic >= self.scheduler.busy_until && !self.scheduler.is_frozen {
            self.scheduler.next_review = 0;
            self.scheduler.written_bytes = 0;
            let pause = self.run_until_pause(guest)?;
            self.scheduler.busy_until = self.clocks.monotonic + pause;
        }
        Ok(())
    }

    /// Returns the time for which the host then stands still.
    fn run_until_pause(&mut self, guest: &mut dyn Guest) -> Result<u64, Stop> {
        self.scheduler.steps_left = BUSY_STEPS;
        while self.scheduler.steps_left > 0 {
            self.scheduler.steps_left -= 1;
            self.settle(guest)?;
            if let Some(length) = self.scheduler.freeze.take() {
                return Ok(length);
            }
            let Some(tid) = self.choose().or_else(|| self.choose_yielding()) else {
                self.scheduler.last = None;
                self.scheduler.busy_time = 0;
                self.scheduler.file_changes = 0;
                return Ok(0);
            };
            let position = self.files.position();
            self.scheduler.last = Some(tid);
            self.step(guest, tid)?;
            if let Some(length) = self.scheduler.freeze.take() {
                return Ok(length);
            }
            if self.scheduler.written_bytes >= BURST_BYTES {
                return Ok(self.scheduler.written_bytes);
            }
            let has_changed_file = self.files.position() != position && self.has(Behaviour::FileChangesTakeTime);
            if has_changed_file
                && self.threads.get(&tid).is_some_and(|it| it.can_run())
                && self.scheduler.stands_still()
            {
                return Ok(FILE_CHANGE_TIME);
            }
        }
        self.scheduler.busy_time = (2 * self.scheduler.busy_time).clamp(MILLISECOND, BUSY_TIME_MAX);
        if let Some(tid) = self.scheduler.last.take() {
            self.charge(tid, self.scheduler.busy_time);
        }
        Ok(self.scheduler.busy_time)
    }

    /// Does what has become due without any thread.
    fn settle(&mut self, guest: &mut dyn Guest) -> Result<(), Stop> {
        if self.clocks.monotonic >= self.scheduler.next_review {
            self.fire_timers();
            self.complete_aio(guest);
            self.expire_waits(guest);
            self.scheduler.next_review = self.next_deadline().unwrap_or(u64::MAX);
        }
        loop {
            self.forward_network_events();
            let Some((pid, signal)) = self.scheduler.doomed.pop() else { return Ok(()) };
            self.end_process(guest, pid, signal)?;
        }
    }

    fn expire_waits(&mut self, guest: &mut dyn Guest) {
        let now = self.clocks.monotonic;
        for thread in self.threads.values_mut() {
            thread.pace.stalled_until.take_if(|end| *end <= now);
        }
        for tid in self.threads.keys_where(|thread| thread.state.deadline().is_some_and(|deadline| deadline <= now)) {
            if let State::Waiting(Wait { then: Then::Sync(jobs, completion), .. }) = &self.threads[tid].state {
                let (jobs, completion) = (jobs.clone(), *completion);
                let site = jobs[0].node().filter(|node| self.is_sync_site(*node));
                let result = self.perform_syncs(guest, &jobs);
                self.threads[tid].state = State::Ready(result.map_or_else(failure, |()| completion));
                let pid = self.threads[tid].process;
                Context::new(self, guest, pid, tid).visit_sync_end(site);
            } else {
                self.threads[tid].state.wake();
            }
        }
    }

    /// Returns the next monotonic time at which a thread can go on without further input.
    pub(super) fn next_deadline(&self) -> Option<u64> {
        if self.scheduler.is_frozen {
            return None;
        }
        if self.scheduler.busy_until > self.clocks.monotonic {
            return Some(self.scheduler.busy_until);
        }
        let waits = self.threads.values().flat_map(|it| [it.state.deadline(), it.pace.stalled_until]).flatten();
        waits.chain(self.timer_deadline()).chain(self.aio_deadline()).min()
    }

    /// Whether work is in progress that needs no input: the host stands still, or loads a program.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        let is_loading =
            |state: &State| matches!(state, State::Waiting(Wait { then: Then::Complete(Completion::Unchanged), .. }));
        self.scheduler.busy_until > self.clocks.monotonic || self.threads.values().any(|it| is_loading(&it.state))
    }

    fn choose(&mut self) -> Option<Tid> {
        let Scheduler { rng, stickiness, priorities, last, .. } = &mut self.scheduler;
        let mut ready = self.threads.iter().filter(|(_, thread)| thread.can_run()).map(|(tid, _)| *tid);
        let last = last.filter(|last| self.threads.get(last).is_some_and(|thread| thread.can_run()));
        match ready.clone().count() {
            0 | 1 => ready.next(),
            _ if let Some(priorities) = priorities => priorities.choose(ready, last, rng),
            _ if last.is_some() && rng.chance(*stickiness) => last,
            count => ready.nth(rng.below(count as u64) as usize),
        }
    }

    fn choose_yielding(&mut self) -> Option<Tid> {
        for thread in self.threads.values_mut() {
            if matches!(thread.state, State::Yielding { work, .. } if work != self.scheduler.work) {
                thread.state.wake();
            }
        }
        self.choose()
    }

    fn step(&mut self, guest: &mut dyn Guest, tid: Tid) -> Result<(), Stop> {
        // More events can arrive while a thread is late from its poll.
        let has_polled = self.threads[tid].unfinished.is_some_and(|it| it.progress.is_retry && calls::is_poll(it.call));
        if has_polled && let Some(late) = self.draw_delay(Then::Retry, 0.0) {
            self.threads[tid].state = late;
            return Ok(());
        }
        let thread = &mut self.threads[tid];
        let (pid, unfinished) = (thread.process, thread.unfinished.take());
        let completion = if let State::Ready(completion) = thread.state { Some(completion) } else { None };
        let mut cx = Context::new(self, guest, pid, tid);
        match (completion, unfinished) {
            (Some(completion), _) => cx.resume(completion)?,
            (None, Some(Unfinished { call, progress })) => {
                cx.progress = progress;
                cx.perform(call)?;
            }
            (None, None) => unreachable!("only a thread with an unfinished call retries"),
        }
        for file in unfinished.into_iter().flat_map(|it| it.progress.held_files()) {
            self.release_file(file);
        }
        Ok(())
    }

    /// Adds to the CPU clocks of a thread and its process.
    fn charge(&mut self, tid: Tid, time: u64) {
        if let Some(thread) = self.threads.get_mut(&tid) {
            thread.cpu_time += time;
            let pid = thread.process;
            self.processes[pid].cpu_time += time;
            self.enforce_cpu_limit(pid);
        }
    }
}

pub fn failure(errno: Errno) -> Completion {
    Completion::Return(-i64::from(errno))
}

impl Context<'_> {
    fn resume(&mut self, completion: Completion) -> Result<(), Stop> {
        self.log_result(completion);
        let Some(completion) = self.handle_signals(completion)? else { return Ok(()) };
        self.thread_mut().state = State::Ready(Completion::Unchanged);
        match self.resume_with_clocks(completion) {
            Step::Call(call) => {
                self.log_call(call);
                self.kernel.charge(self.tid, CALL_CPU_TIME);
                // A loop that yields may look at the clock too.
                if ![libc::SYS_sched_yield, libc::SYS_clock_gettime, libc::SYS_gettimeofday].contains(&call.0) {
                    self.kernel.scheduler.work += 1;
                    self.thread_mut().yields = 0;
                }
                if self.would_be_stale(call) || self.may_switch_before_call() {
                    self.thread_mut().unfinished = Some(Unfinished { call, progress: self.progress });
                    self.set_state(State::Retrying);
                } else {
                    self.perform(call)?;
                }
            }
            Step::Fault { signal, code } => self.handle_fault(signal, code)?,
            Step::Spinning => self.spin(),
            Step::SwitchPoint { passes, .. } => self.pass_switch_point(passes),
            Step::Struck(strike) => self.suffer(strike),
            Step::Parked => {
                let then = Then::Complete(Completion::Return(0));
                self.set_state(State::Waiting(Wait { channels: vec![Channel::Parked], deadline: None, then }));
            }
            Step::Stopped(stop) => return Err(stop),
        }
        Ok(())
    }

    fn perform(&mut self, call: Call) -> Result<(), Stop> {
        self.watch_changes();
        let result = calls::dispatch(self, call);
        self.syncs = self.kernel.screen_syncs(std::mem::take(&mut self.syncs));
        let state = match result {
            Ok(State::Ready(completion)) if !self.syncs.is_empty() => {
                let deadline = Some(self.kernel.clocks.monotonic + self.kernel.scheduler.draw_sync_time());
                let then = Then::Sync(std::mem::take(&mut self.syncs), completion);
                State::Waiting(Wait { channels: Vec::new(), deadline, then })
            }
            Ok(state) => state,
            Err(Error::Errno(errno)) => State::Ready(failure(errno)),
            Err(Error::Interrupted) => State::Ready(Completion::Restart),
            Err(Error::Blocked(wait)) => {
                for file in self.progress.held_files() {
                    self.kernel.retain_file(file);
                }
                self.progress.is_retry = true;
                self.progress.was_stopped = false;
                self.thread_mut().unfinished = Some(Unfinished { call, progress: self.progress });
                // A thread that is willing to wait is in no busy loop.
                if wait.deadline.is_none() || !calls::is_poll(call) {
                    self.thread_mut().empty_polls = 0;
                }
                State::Waiting(wait)
            }
            Err(Error::Stop(stop)) => return Err(stop),
        };
        if let State::Ready(completion) = state {
            self.log_result(completion);
        }
        self.set_state(state);
        let has_result = self.kernel.threads.get(&self.tid).is_some_and(|thread| thread.unfinished.is_none());
        // Whether a reading of the clock is a call at all is left to chance.
        if has_result && !readings::READINGS.contains(&call.0) {
            self.visit_sites_of(call);
        }
        Ok(())
    }

    /// Sets the calling thread's state, unless it has ended.
    fn set_state(&mut self, state: State) {
        if let Some(deadline) = state.deadline() {
            self.kernel.scheduler.review_at(deadline);
        }
        if let Some(thread) = self.kernel.threads.get_mut(&self.tid) {
            thread.state = state;
        }
    }

    fn spin(&mut self) {
        let round = self.thread().yields;
        let delay = back_off(round, BUSY_TIME_MAX);
        self.thread_mut().yields += 1;
        self.kernel.scheduler.work += u64::from(round == 0);
        self.kernel.charge(self.tid, delay.min(POLL_DELAY_MAX));
        self.set_state(self.yielding(Completion::Unchanged, delay));
    }

    fn yielding(&self, completion: Completion, delay: u64) -> State {
        State::Yielding { completion, work: self.kernel.scheduler.work, deadline: self.kernel.clocks.monotonic + delay }
    }

    /// Returns the timeout of a poll that has found nothing. Those of a program that never waits take more and more
    /// time, which makes it cheap to simulate.
    pub fn slow_down_polling(&mut self, timeout: Timeout) -> Timeout {
        if timeout != Timeout::After(0) {
            self.thread_mut().empty_polls = 0;
            return timeout;
        }
        self.thread_mut().empty_polls += u32::from(!self.progress.is_retry);
        let round = self.thread().empty_polls.checked_sub(FREE_POLLS);
        Timeout::After(round.map_or(0, |round| back_off(round, POLL_DELAY_MAX)))
    }
}

/// sched_yield(2). A thread that does nothing else waits for another, and so is treated like one that spins.
pub fn sys_sched_yield(cx: &mut Context<'_>) -> Result<State> {
    cx.kernel.scheduler.last = None;
    cx.kernel.scheduler.priorities.iter_mut().for_each(|priorities| priorities.give_way(cx.tid));
    cx.thread_mut().yields += 1;
    Ok(match cx.thread().yields.checked_sub(FREE_YIELDS) {
        Some(round) => cx.yielding(Completion::Return(0), back_off(round, POLL_DELAY_MAX)),
        None => State::Ready(Completion::Return(0)),
    })
}

//! A terminal progress bar for operations that take more than two seconds.

use std::sync::Mutex;
use std::time::{Duration, Instant as Wall};

use indicatif::{ProgressBar, ProgressStyle};
use rumormill_core::Instant;
use rumormill_run::{Observer, Progress};
use rumormill_trace::RunFile;

use super::output;

const SHOW_AFTER: Duration = Duration::from_secs(2);

/// A progress bar that appears after two seconds, and only if standard error is a terminal.
pub struct Bar {
    began: Wall,
    bar: Mutex<Option<ProgressBar>>,
}

impl Bar {
    /// Creates a hidden bar and starts its timer.
    #[expect(clippy::new_without_default, reason = "it starts a timer")]
    pub fn new() -> Self {
        Self { began: Wall::now(), bar: Mutex::new(None) }
    }

    /// Sets the progress to `done` of `total`. `words` builds the message and is called only if that can be shown.
    pub fn set(&self, done: u64, total: u64, words: impl FnOnce() -> String) {
        self.show("{bar:30.cyan/dim} {percent:>3} %  {msg}", done, total, words);
    }

    /// Shows only a message, for work of an unknown size.
    pub(crate) fn set_words(&self, words: impl FnOnce() -> String) {
        self.show("{elapsed}  {msg}", 0, 1, words);
    }

    fn show(&self, template: &str, done: u64, total: u64, words: impl FnOnce() -> String) {
        if self.began.elapsed() < SHOW_AFTER {
            return;
        }
        if !console::user_attended_stderr() {
            super::heartbeat::say(words);
            return;
        }
        let mut bar = self.bar.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let bar = bar.get_or_insert_with(|| {
            let style = ProgressStyle::with_template(template);
            ProgressBar::new(total).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
        });
        bar.set_length(total.max(1));
        bar.set_position(done);
        bar.set_message(words());
    }

    /// Sets the progress to the fraction of `budget` that has elapsed.
    pub(crate) fn set_by_time(&self, budget: Duration, words: impl FnOnce() -> String) {
        self.set(self.began.elapsed().min(budget).as_millis() as u64, budget.as_millis() as u64, words);
    }

    /// Returns `done` divided by the seconds since the bar was created.
    pub(crate) fn rate(&self, done: u64) -> f64 {
        done as f64 / self.began.elapsed().as_secs_f64()
    }

    /// Removes the bar from the terminal.
    pub fn clear(&self) {
        if let Some(bar) = self.bar.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take() {
            bar.finish_and_clear();
        }
    }
}

/// Makes room for other output, if a bar is visible.
pub(crate) fn clear_line() {
    if console::user_attended_stderr() {
        _ = console::Term::stderr().clear_line();
    }
}

/// Prints a note on a line of its own, also while a bar is visible.
pub(crate) fn note_above(text: &str) {
    clear_line();
    output::notes(text.lines());
}

/// An observer that shows a run's progress.
pub(crate) struct RunBar {
    bar: Bar,
}

impl RunBar {
    pub(crate) fn new() -> Self {
        Self { bar: Bar::new() }
    }
}

impl Observer for RunBar {
    fn clock(&mut self, _: Instant, progress: &Progress) {
        // Count the progress targets that are met, which advances sooner. Without targets, count finished peers.
        let met: u64 = progress.targets.values().map(|target| target.met).sum();
        let all: u64 = progress.targets.values().map(|target| target.peers).sum();
        let (done, total) = if all > 0 { (met, all) } else { (u64::from(progress.done), u64::from(progress.peers)) };
        self.bar.set(done, total, || {
            let rate = progress.events as f64 / progress.wall_seconds.max(1e-3);
            let time = output::seconds(progress.virtual_seconds);
            let events = output::count(progress.events);
            format!("{time} simulated, {events} events, {} per second", output::count(rate as u64))
        });
    }

    fn ended(&mut self, _: &RunFile) {
        self.bar.clear();
    }
}

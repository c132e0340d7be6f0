//! Lines of progress for a log, which cannot show a bar. CI services end a job that is silent for long.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::output;

const INTERVAL: Duration = Duration::from_secs(50);

/// The latest progress message. `None` until a heartbeat starts, so that no message is built in vain.
static LATEST: Mutex<Option<String>> = Mutex::new(None);

/// Prints a line at each interval until it is dropped, also while a single run takes longer than that.
pub(crate) struct Heartbeat {
    _stop: Sender<()>,
}

impl Heartbeat {
    /// Starts a heartbeat, unless standard error is a terminal and can show a bar.
    pub(crate) fn start() -> Option<Self> {
        if console::user_attended_stderr() {
            return None;
        }
        Some(Self::every(INTERVAL, output::note))
    }

    fn every(interval: Duration, print: impl Fn(&str) + Send + 'static) -> Self {
        *latest() = Some("starting".into());
        let began = Instant::now();
        let (stop, stopped) = mpsc::channel();
        std::thread::spawn(move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let elapsed = humantime::format_duration(Duration::from_secs(began.elapsed().as_secs()));
                let words = latest().clone().unwrap_or_default();
                print(&format!("after {elapsed}: {words}"));
            }
        });
        Self { _stop: stop }
    }
}

fn latest() -> MutexGuard<'static, Option<String>> {
    LATEST.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sets the message of the next line. Never blocks: the update is skipped while another thread holds the lock.
pub(crate) fn say(words: impl FnOnce() -> String) {
    if let Ok(mut latest) = LATEST.try_lock()
        && let Some(latest) = &mut *latest
    {
        *latest = words();
    }
}

#[test]
fn it_repeats_the_latest_words_until_it_is_dropped() {
    let (sender, lines) = mpsc::channel();
    let heartbeat = Heartbeat::every(Duration::from_millis(1), move |line| _ = sender.send(line.to_string()));
    let progress = lines.iter().inspect(|_| say(|| "7 seeds tried".into()));
    assert_eq!(progress.filter(|line| line.ends_with(": 7 seeds tried")).take(2).count(), 2);
    drop(heartbeat);
    assert!(lines.iter().all(|line| line.starts_with("after ")));
}

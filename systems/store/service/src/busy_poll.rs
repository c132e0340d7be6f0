//! Busy polling: after answering all calls, a front end briefly polls for the next one before it sleeps.
//!
//! Putting a core to sleep and waking it takes longer than a call, especially in a virtual machine. Polling pays off
//! only when clients call again at once, so each unsuccessful poll doubles the number of polls that are skipped.
//! Linux's `haltpoll` governor adapts for the same reason.

use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::Instant;

/// Maximum number of polls skipped after an unsuccessful one.
const MAX_BACKOFF: u32 = 255;

pub(crate) struct BusyPoll {
    /// Maximum duration of a poll.
    limit: Duration,
    /// Number of polls to skip before polling again.
    backoff: u32,
    /// Number of polls skipped during the current backoff.
    skipped: u32,
}

impl BusyPoll {
    /// Creates a poller. A `limit` of zero disables polling.
    pub fn new(limit: Duration) -> Self {
        Self { limit, backoff: 0, skipped: 0 }
    }

    /// Polls until `has_work` returns true or the limit expires. The thread's other tasks and I/O keep running.
    pub async fn until(&mut self, has_work: impl Fn() -> bool) {
        if self.limit.is_zero() || has_work() {
            return;
        }
        if self.skipped < self.backoff {
            self.skipped += 1;
            return;
        }
        let begun = Instant::now();
        self.skipped = 0;
        self.backoff = loop {
            // Tokio polls for I/O events before it resumes a task that yielded.
            yield_now().await;
            if has_work() {
                break self.backoff / 2;
            }
            if begun.elapsed() >= self.limit {
                break (self.backoff * 2 + 1).min(MAX_BACKOFF);
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::io::Write as _;
    use std::os::unix::net::UnixStream;

    use super::*;

    /// Calls `BusyPoll::until` repeatedly (`chances` times), and returns the indices of the calls that polled.
    async fn polls(busy_poll: &mut BusyPoll, chances: u32, finds_work: bool) -> Vec<u32> {
        let mut taken = Vec::new();
        for chance in 0..chances {
            let checks = Cell::new(0);
            busy_poll.until(|| checks.replace(checks.get() + 1) > 0 && finds_work).await;
            taken.extend((checks.get() > 1).then_some(chance));
        }
        taken
    }

    #[tokio::test]
    async fn polling_backs_off_exponentially_until_success() {
        let mut busy_poll = BusyPoll::new(Duration::from_micros(1));
        assert_eq!(polls(&mut busy_poll, 1_024, false).await, [0, 2, 6, 14, 30, 62, 126, 254, 510, 766, 1_022]);
        polls(&mut busy_poll, 512, true).await;
        assert_eq!(polls(&mut busy_poll, 3, true).await, [0, 1, 2]);
    }

    #[tokio::test]
    async fn a_zero_limit_disables_polling() {
        assert!(polls(&mut BusyPoll::new(Duration::ZERO), 3, true).await.is_empty());
    }

    #[tokio::test]
    async fn sockets_are_served_while_polling() {
        let (mut client, server) = UnixStream::pair().unwrap();
        server.set_nonblocking(true).unwrap();
        let server = tokio::net::UnixStream::from_std(server).unwrap();
        let reader = tokio::spawn(async move { server.readable().await });
        client.write_all(b"PING").unwrap();
        BusyPoll::new(Duration::from_secs(10)).until(|| reader.is_finished()).await;
        assert!(reader.is_finished());
    }
}

//! Presents a reporter session as a live run in the run manager, from the first record until all peers have ended.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rumormill_core::Outcome;
use rumormill_trace::RunFile;

use super::parser::{BadRecord, Record};
use super::session::{Client, Session};
use crate::external_run::{ExternalRun, ExternalRunError};
use crate::run_manager::RunManager;

/// The experiment name of reporter runs.
const NAME: &str = "reporter";

/// The error for a record that arrives after its session has ended. A new client then joins the next session.
#[derive(Debug)]
pub(super) struct SessionEnded;

/// A reporter session and the live run that shows it.
pub(super) struct LiveSession {
    inner: Mutex<Inner>,
    ended: tokio::sync::watch::Sender<Option<Outcome>>,
}

struct Inner {
    session: Session,
    external: ExternalRun,
    is_ended: bool,
}

impl LiveSession {
    /// Starts a run, and optionally records it. Blocks on file I/O.
    pub fn begin(manager: &RunManager, is_recorded: bool) -> Result<Arc<Self>, ExternalRunError> {
        let file = RunFile { experiment: NAME.into(), title: "Reporting programs".into(), ..RunFile::default() };
        let external = ExternalRun::begin(manager, file, is_recorded)?;
        let run = Arc::clone(external.run());
        let inner = Mutex::new(Inner { session: Session::default(), external, is_ended: false });
        let live_session = Arc::new(Self { inner, ended: tokio::sync::watch::Sender::new(None) });
        let stopped = Arc::downgrade(&live_session);
        run.on_stop(move || {
            if let Some(live_session) = stopped.upgrade() {
                live_session.end(&mut live_session.lock(), Outcome::Stopped);
            }
        });
        Ok(live_session)
    }

    /// Subscribes to the run's outcome.
    pub fn ended(&self) -> tokio::sync::watch::Receiver<Option<Outcome>> {
        self.ended.subscribe()
    }

    pub fn handle_record(&self, client: Client, parsed: &Result<Record, BadRecord>) -> Result<(), SessionEnded> {
        let mut inner = self.lock();
        if inner.is_ended {
            return Err(SessionEnded);
        }
        let Inner { session, external, .. } = &mut *inner;
        let now = external.now();
        match parsed {
            Ok(record) => session.record(client, now, record, external),
            Err(bad_record) => session.bad_record(now, bad_record, external),
        }
        self.end_if_finished(&mut inner);
        Ok(())
    }

    pub fn disconnect(&self, client: Client) {
        let mut inner = self.lock();
        if !inner.is_ended {
            let Inner { session, external, .. } = &mut *inner;
            session.disconnect(client, external.now(), external);
            self.end_if_finished(&mut inner);
        }
    }

    /// Advances the run's clock.
    pub fn tick(&self) {
        let inner = self.lock();
        if !inner.is_ended {
            inner.external.tick();
        }
    }

    pub fn is_ended(&self) -> bool {
        self.lock().is_ended
    }

    fn end_if_finished(&self, inner: &mut Inner) {
        if let Some(outcome) = inner.session.outcome() {
            self.end(inner, outcome);
        }
    }

    fn end(&self, inner: &mut Inner, outcome: Outcome) {
        if !std::mem::replace(&mut inner.is_ended, true) {
            let error = (outcome == Outcome::Failed).then(|| "every program disconnected without END".to_owned());
            inner.external.end(outcome, error);
            self.ended.send_replace(Some(outcome));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

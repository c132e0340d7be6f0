//! The log and the vote in a journal file, and a register in memory. An append is flushed in the background.

use std::io::{self, Write};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, mpsc};

use rumormill_tokio::workload::Register;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::api::{Entry, LogId, Membership, Vote};

/// What a node publishes.
#[derive(Default, Serialize, Deserialize)]
pub struct Shown {
    pub durable_terms: Vec<(u64, u64)>,
    /// The index and the term of the last applied entry. openraft's terms include the leader.
    pub applied: Option<(u64, (u64, u64))>,
}

fn term(id: &LogId) -> (u64, u64) {
    (id.leader_id.term, id.leader_id.node_id)
}

#[derive(Serialize, Deserialize)]
pub enum Record {
    Vote(Vote),
    Append(Vec<Entry>),
    Truncate(u64),
}

#[derive(Default)]
pub struct State {
    pub vote: Option<Vote>,
    pub entries: Vec<Entry>,
    shown: Shown,
}

#[derive(Clone)]
pub struct Log(Arc<Mutex<State>>, Arc<std::fs::File>, mpsc::Sender<Box<dyn FnOnce() + Send>>);

impl Log {
    pub async fn open() -> io::Result<Self> {
        let file = std::fs::File::options().create(true).append(true).open("/journal")?;
        let (sender, flushes) = mpsc::channel::<Box<dyn FnOnce() + Send>>();
        std::thread::spawn(move || flushes.into_iter().for_each(|flush| flush()));
        let (log, text, mut length) = (Self(Arc::default(), file.into(), sender), std::fs::read("/journal")?, 0);
        for line in text.split_inclusive(|byte| *byte == b'\n').take_while(|line| line.ends_with(b"\n")) {
            let Ok(record) = serde_json::from_slice(line) else { break };
            log.apply(record);
            length += line.len() as u64;
        }
        log.1.set_len(length).and(std::fs::File::open("/")?.sync_all())?;
        log.flush(|| ()).await.map_err(io::Error::other)?;
        Ok(log)
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("a panic ends the run")
    }

    fn apply(&self, record: Record) {
        match record {
            Record::Vote(vote) => self.state().vote = Some(vote),
            Record::Append(entries) => self.state().entries.extend(entries),
            Record::Truncate(index) => self.state().entries.truncate(index as usize),
        }
    }

    pub fn write(&self, record: Record) -> &Self {
        let line = serde_json::to_string(&record).expect("a record has a JSON form") + "\n";
        (&*self.1).write_all(line.as_bytes()).expect("the disk has no errors");
        self.apply(record);
        self
    }

    /// Flushes end in the order in which they began, as openraft requires.
    pub fn flush(&self, then: impl FnOnce() + Send + 'static) -> oneshot::Receiver<()> {
        let (log, terms) = (self.clone(), self.state().entries.iter().map(|entry| term(&entry.log_id)).collect());
        let (done, is_done) = oneshot::channel();
        _ = self.2.send(Box::new(move || {
            log.1.sync_data().expect("the disk has no errors");
            log.show(|shown| shown.durable_terms = terms);
            then();
            _ = done.send(());
        }));
        is_done
    }

    pub async fn save(&self, record: Record) {
        self.write(record).flush(|| ()).await.expect("a panic ends the run");
    }

    pub fn entries(&self, range: impl RangeBounds<u64>) -> Vec<Entry> {
        self.state().entries.iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect()
    }

    fn show(&self, change: impl FnOnce(&mut Shown)) {
        let shown = &mut self.state().shown;
        change(shown);
        rumormill_tokio::publish(shown);
    }
}

pub struct StateMachine {
    pub log: Log,
    pub register: Register,
    pub applied: Option<LogId>,
    pub membership: Membership,
}

impl StateMachine {
    pub fn new(log: Log) -> Self {
        Self { log, register: Register::default(), applied: None, membership: Membership::default() }
    }

    pub fn set_applied(&mut self, id: LogId) {
        self.applied = Some(id);
        self.log.show(|shown| shown.applied = Some((id.index, term(&id))));
    }
}

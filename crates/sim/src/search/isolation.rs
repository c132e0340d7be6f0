//! Runs each job of a search in a process of its own, for code whose process-wide state must not outlive a run.
//!
//! Such a protocol keeps its peers in another process, at the cost of a round trip for each activation. A job avoids
//! that cost by moving the simulator into the peers' process instead. If that process dies, the job runs the slow way.

use serde::{Deserialize, Serialize};

use super::jobs::{Job, JobOutput, Worker};
use super::{Search, Subject};
use crate::Settings;

/// Calls a function in a copy of this process, and returns its result. Returns `None` if the copy dies.
pub type Fork = fn(&mut dyn FnMut() -> Vec<u8>) -> Option<Vec<u8>>;

/// Passes a request to [`Subject::run_job`] in a fresh process. Returns `None` if the process dies, or once the second
/// argument returns true.
pub(super) type Isolate = dyn Fn(&[u8], &dyn Fn() -> bool) -> Option<Vec<u8>> + Send + Sync;

#[derive(Serialize, Deserialize)]
struct Request {
    job: Job,
    #[serde(with = "crate::settings::StoredSettings")]
    settings: Settings,
    properties: Vec<String>,
}

impl Worker<'_> {
    /// Runs a job in another process, if the subject asks for that.
    pub(super) fn run_isolated(&self, job: &Job) -> Option<JobOutput> {
        let subject = &self.search.subject;
        let isolate = self.search.subject.isolate.as_ref()?;
        let request = Request {
            job: job.clone(),
            settings: self.search.settings_of(job.seed()),
            properties: subject.names().into_iter().map(Into::into).collect(),
        };
        let output = isolate(&postcard::to_vec(&request).ok()?, self.is_over);
        output.and_then(|output| postcard::from_bytes(&output).ok()).or((self.is_over)().then(JobOutput::default))
    }
}

impl Subject {
    /// Performs a request of [`Subject::isolated_by`]. It starts one run in this process, and forks for each branch.
    #[doc(hidden)]
    #[must_use]
    pub fn run_job(&self, request: &[u8], fork: Fork) -> Option<Vec<u8>> {
        let Request { job, settings, properties } = postcard::from_bytes(request).ok()?;
        let search = Search::with_threads(self.checking(&properties), 0..=0, move |_| settings.clone(), 1);
        let worker = Worker { search: &search, is_over: &|| false, fork: Some(fork) };
        let output = worker.run_here(&job);
        postcard::to_vec(&output).ok().filter(|_| !output.is_incomplete)
    }
}

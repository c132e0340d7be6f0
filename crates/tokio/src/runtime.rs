//! The runtimes of hosts and clients. Nothing here is generic, so that a test does not compile tokio's schedulers again
//! for each host.

use std::pin::Pin;

use tokio::runtime::Builder;

use crate::hosted::{Service, ask};
use crate::{Result, guest};

/// With two workers, tasks can run in any order and overlap. More would only make more system calls.
const WORKERS: usize = 2;

/// Whose code a runtime runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tasks {
    /// They may race, as on the runtime of `#[tokio::main]`.
    UnderTest,
    /// The operations of a workload, which are local tasks.
    OfWorkload,
}

/// Runs `main` on a runtime, which then goes on with the tasks that are left.
pub(crate) fn run(tasks: Tasks, main: Pin<&mut dyn Future<Output = Result>>) -> Result {
    let is_parallel = tasks == Tasks::UnderTest;
    let mut builder = if is_parallel { Builder::new_multi_thread() } else { Builder::new_current_thread() };
    if let Some(subscriber) = guest::subscriber() {
        // The global subscriber stays free, since the program may set it.
        let subscribe = move || std::mem::forget(tracing_core::dispatcher::set_default(&subscriber));
        subscribe();
        builder.on_thread_start(subscribe);
    }
    let runtime = builder.worker_threads(WORKERS).enable_all().build()?;
    tokio::task::LocalSet::new().block_on(&runtime, async {
        main.await.unwrap_or_else(|error| guest::fail(&*error));
        ask(Service::Done);
        std::future::pending().await
    })
}

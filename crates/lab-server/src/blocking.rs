//! Runs blocking work outside the server's async worker threads.

use std::any::Any;

use tokio::task::{JoinError, spawn_blocking};

/// A type-erased [`spawn_blocking`], so that tokio's task machinery is not instantiated for every handler.
pub(crate) async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, JoinError> {
    let erased: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send> = Box::new(|| Box::new(work()));
    Ok(*spawn_blocking(erased).await?.downcast().expect("the task returns the result of `work`"))
}

//! Replays a saved failure in the mode that has found it.

use std::path::Path;

use rumormill_sim::Report;
use rumormill_sim::search::Case;

use crate::search::{ISOLATE, Test};
use crate::{Failure, Setup, legacy};

/// Replays a failure that [`explore`](crate::explore) has saved, or one of [`check`](crate::check) with the globals shared again. Under `cargo test`,
/// paths are relative to the crate's folder.
///
/// # Errors
/// When the run or one with another timing still fails, or the file is not a failure of this cluster.
pub fn replay(file: impl AsRef<Path>, setup: Setup) -> Result<Report, Failure> {
    let file = file.as_ref();
    let is_shared = Case::read(file).is_ok_and(|case| case.settings().parameters.flag(ISOLATE) != Ok(true));
    if is_shared { legacy::test(setup).replay(file).inspect(legacy::warn) } else { Test::isolated(setup).replay(file) }
}

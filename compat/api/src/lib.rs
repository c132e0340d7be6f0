//! A compile test of the Rust API of fd13aca, 6e0076a, 528c42f and 977f1a26, as a downstream crate would use it.
//!
//! Each of the `paths` modules was generated once from a release's rustdoc JSON. They name the public paths, call
//! every function with its argument types, and implement the traits. Do not edit them to follow a change: a compile
//! error here means that the change breaks users, so restore the old name as a deprecated alias.
#![allow(deprecated)]

#[macro_use]
mod macros;
mod exported_macros;
mod paths;
mod paths_528c42f;
mod paths_6e0076a;
mod paths_977f1a26;

// These crates have no public items. Linking them registers their systems.
use {
    rumormill_charts_service as _, rumormill_flood_service as _, rumormill_membership_service as _,
    rumormill_raft_service as _,
};

/// An expression of any type, for code that is type-checked and never run.
fn value<T>() -> T {
    unreachable!("the API checks are only compiled")
}

//! Keeps secrets out of the hosts of an experiment, which runs and saved failures store.
//!
//! The hosts get a [reference](reference) in place of each secret: of a [variable](concealer), or [written](literals) in
//! a file. [`fill()`] looks the values up when the hosts are about to run.

mod concealer;
mod copies;
mod credential_files;
mod credentials;
mod fill;
mod literals;
mod parts;
mod reference;

pub(crate) use concealer::Concealer;
pub use fill::{Secret, Secrets, Sources, fill, masks_of_variables};
pub use literals::Literals;
pub(crate) use literals::is_passed_on;
pub(crate) use reference::{BETWEEN_FILES, OPENING, RAW};

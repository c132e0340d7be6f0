//! Finds images, verifies them, and keeps them unpacked.

mod archive;
mod cache;
mod catalogue;
mod configuration;
mod digest;
mod engine;
mod error;
mod layer;
mod limits;
mod lookup;
mod merge;
mod name;
mod source;
mod store;
mod stream;
#[cfg(test)]
mod tests;
mod transfer;
mod writing;

use std::fmt::Display;
use std::io;

pub use cache::{Cache, Cached};
pub use error::ImageError;
pub(crate) use store::Lock;
pub use writing::write_image;

/// Receives a line for the user before each slow step.
type Progress<'a> = &'a mut dyn FnMut(&str);

/// An error about input that is not what its format requires.
fn damaged(what: impl Display) -> io::Error {
    io::Error::other(ImageError::damage(what))
}

/// Adds to an error where it happened.
fn at(place: impl Display) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), ImageError::from(error).at(place))
}

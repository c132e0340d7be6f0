//! Container images as read-only trees of files, unpacked once into a cache.
//!
//! The formats are those of the OCI Image Format Specification 1.1 and of `docker save`. The cache stores the contents
//! of files under numbers, and their names in an index. No path or link in an archive ever becomes a real path.
//!
//! Digests must be SHA-256, and sparse files in the PAX format are refused.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod config;
mod image;
mod missing;
mod tree;
#[cfg(feature = "unpack")]
mod unpack;

pub use config::{Config, HealthCheck, HealthTolerance};
pub use image::Image;
pub use missing::Missing;
pub use tree::{Entry, Fifo, Kind};
#[cfg(feature = "unpack")]
pub use unpack::{Cache, Cached, ImageError, write_image};

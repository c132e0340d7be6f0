//! Deprecated aliases that keep the former names of renamed items working.

/// Former name of [`DigestBucket`](crate::DigestBucket).
#[deprecated(note = "renamed to `DigestBucket`")]
pub type Shelf = crate::DigestBucket;

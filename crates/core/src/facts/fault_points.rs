//! The names of the kernel's fault points. Saved plans have them, and the shrinker ranks faults by them.

/// The fault point at which a connection sends new data in two segments.
pub const SPLIT_WRITE: &str = "TCP splits a write";
/// The fault point at which a write to a file fails with `ENOSPC`.
pub const DISK_FULL: &str = "the disk is full";
/// The fault point at which a read or an `fsync` fails with `EIO`.
pub const DISK_ERROR: &str = "the disk fails";
/// The fault point at which a service of a Compose file takes longer to start than the others.
pub const LATE_START: &str = "a late start";

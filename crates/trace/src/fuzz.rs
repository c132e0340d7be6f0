//! Fuzzing entry points.

use bytes::Bytes;

use crate::batch::Batch;
use crate::segment::{Projection, SegmentReader};
use crate::{PATTERN_BYTES_MAX, Pattern, RunFile};

/// Parses `bytes` as a `run.json` and as a segment, which must terminate in bounded memory and never panic.
pub fn fuzz_read(bytes: &[u8]) {
    let _ = RunFile::parse(bytes);
    let Ok(mut reader) = SegmentReader::new(Bytes::copy_from_slice(bytes), Projection::ALL) else { return };
    let mut batch = Batch::default();
    while let Ok(()) = reader.read(&mut batch) {
        if batch.is_empty() {
            return;
        }
        for event in batch.iter() {
            let _ = event.link();
        }
    }
}

/// Parses `bytes` as a search pattern, and checks that a valid pattern round-trips through `Display`.
///
/// # Panics
/// When that check fails.
pub fn fuzz_pattern(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    if let Ok(pattern) = Pattern::parse(text, &Default::default()) {
        let again = Pattern::parse(&pattern.to_string(), &Default::default());
        assert!(
            again.as_ref() == Ok(&pattern) || pattern.to_string().len() > PATTERN_BYTES_MAX,
            "{pattern}: {again:?}"
        );
    }
}

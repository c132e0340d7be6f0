//! The encoding of batches of signed records between peers and the tracker.

use quinn::{RecvStream, SendStream};

use super::registry::{MAX_BATCH, MAX_REGISTERED};
use crate::record::MAX_RECORD_BYTES;
use crate::{PeerRecord, RecordError};

/// An error on a connection between a peer and the tracker.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionFailure {
    #[error("the tracker's stream ended: {0}")]
    Read(#[from] quinn::ReadExactError),
    #[error("{0} records in one batch")]
    Batch(u16),
    #[error("cannot dial: {0}")]
    Dial(#[from] quinn::ConnectError),
    #[error("connection lost: {0}")]
    Lost(#[from] quinn::ConnectionError),
    #[error("cannot write: {0}")]
    Write(#[from] quinn::WriteError),
    #[error("the peer did not register in time")]
    Silent,
    #[error("the peer must register exactly one record, its own")]
    NotItsRecord,
    #[error("more than {MAX_REGISTERED} peers")]
    TooMany,
    #[error(transparent)]
    Record(#[from] RecordError),
}

pub(crate) async fn write_records(to: &mut SendStream, records: &[PeerRecord]) -> Result<(), quinn::WriteError> {
    debug_assert!(records.len() <= MAX_BATCH);
    let mut bytes = (records.len() as u16).to_be_bytes().to_vec();
    for record in records {
        let at = bytes.len();
        bytes.extend([0, 0]);
        record.encode(&mut bytes);
        let length = (bytes.len() - at - 2) as u16;
        bytes[at..at + 2].copy_from_slice(&length.to_be_bytes());
    }
    to.write_all(&bytes).await
}

/// Reads one batch of records, decoding and verifying each with `check`.
pub(crate) async fn read_records(
    from: &mut RecvStream,
    check: impl Fn(&[u8]) -> Result<PeerRecord, RecordError>,
) -> Result<Vec<PeerRecord>, ConnectionFailure> {
    let mut count = [0; 2];
    from.read_exact(&mut count).await?;
    let count = u16::from_be_bytes(count);
    if usize::from(count) > MAX_BATCH {
        return Err(ConnectionFailure::Batch(count));
    }
    let mut records = Vec::with_capacity(count.into());
    let mut bytes = [0; MAX_RECORD_BYTES];
    for _ in 0..count {
        let mut length = [0; 2];
        from.read_exact(&mut length).await?;
        let length = usize::from(u16::from_be_bytes(length));
        let record = bytes.get_mut(..length).ok_or(RecordError::TooLong { bytes: length })?;
        from.read_exact(record).await?;
        records.push(check(record)?);
    }
    Ok(records)
}

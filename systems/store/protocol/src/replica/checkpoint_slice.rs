//! The on-disk format of one slice of a checkpoint.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::apps::Bytes;
use crate::{Executed, SessionId};

/// A slice of a checkpoint: parts of the application's state and rows of the call table. `None` marks a deletion.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Slice {
    parts: Vec<(Bytes, Option<Bytes>)>,
    rows: Vec<(SessionId, Option<Bytes>)>,
    /// The execution history of the whole state, if one is recorded. Only the last slice has it.
    #[serde(rename = "trail")]
    pub(super) history: Vec<Executed>,
    /// Approximate size of the parts and rows.
    #[serde(skip)]
    pub(super) bytes: usize,
}

impl Slice {
    pub(super) fn part(&mut self, key: Vec<u8>, part: Option<Vec<u8>>) {
        self.bytes += key.len() + part.as_ref().map_or(0, Vec::len);
        self.parts.push((key.into(), part.map(Bytes::from)));
    }

    pub(super) fn row(&mut self, id: SessionId, row: Option<Vec<u8>>) {
        self.bytes += size_of::<SessionId>() + row.as_ref().map_or(0, Vec::len);
        self.rows.push((id, row.map(Bytes::from)));
    }

    /// Applies this slice on top of the checkpoint's earlier slices.
    pub(super) fn apply_to(
        self,
        parts: &mut BTreeMap<Vec<u8>, Vec<u8>>,
        rows: &mut BTreeMap<SessionId, Vec<u8>>,
        history: &mut Vec<Executed>,
    ) {
        for (key, part) in self.parts {
            match part {
                Some(part) => drop(parts.insert(key.to_vec(), part.to_vec())),
                None => drop(parts.remove(&key[..])),
            }
        }
        for (id, row) in self.rows {
            match row {
                Some(row) => drop(rows.insert(id, row.to_vec())),
                None => drop(rows.remove(&id)),
            }
        }
        history.extend(self.history);
    }
}

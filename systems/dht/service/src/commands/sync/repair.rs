//! Re-uploads content that an index refers to but the ring lacks.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_dht_protocol::sync::{Content, Path, State};

use super::folder::RealFolder;
use super::remote::Remote;
use super::tree::Node;
use crate::commands::client::ClientError;
use crate::ring::Id;

/// Re-uploads content that devices have reported as missing. If `is_audit` is set, also checks that this device's index
/// and all content that it refers to are on the ring.
pub(super) fn repair(
    remote: &mut Remote,
    folder: &mut RealFolder,
    state: &State,
    is_audit: bool,
) -> Result<(), ClientError> {
    let requested =
        remote.exchange_requests(&folder.blocks, state.device(), &std::mem::take(&mut folder.unavailable))?;
    let Some(published) = remote.index_of(state.device()).filter(|_| is_audit || !requested.is_empty()) else {
        return Ok(());
    };
    let files = published.iter().filter_map(|(path, entry)| Some((entry.content()?, path)));
    let files: BTreeMap<Content, &Path> =
        files.filter(|(content, _)| is_audit || requested.contains(&content.hash)).collect();
    let blocks = &mut folder.blocks;
    let roots: Vec<Id> = files.keys().map(|content| content.hash).collect();
    let missing_roots: BTreeSet<Id> = blocks.client.missing(&roots)?.into_iter().collect();
    for (content, path) in files {
        let is_complete = match Node::from(content) {
            _ if missing_roots.contains(&content.hash) => false,
            root if root.is_listing => folder.blocks.has_all(root, content.size)?,
            _ => true,
        };
        // Skip a file that has since changed: its new version will be published instead.
        if !is_complete && let Ok(source) = folder.source(path, content) {
            folder.blocks.put_missing(&source)?;
        }
    }
    if is_audit { remote.repair_index(&mut folder.blocks, state.device()) } else { Ok(()) }
}

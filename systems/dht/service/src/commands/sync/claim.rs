//! Keeps unrelated folders of one name apart, unless `--name` asks to merge them.
//!
//! A device that takes a free name without `--name` writes a claim before its first index. Two devices can take a
//! name at once, or on both sides of a partition. Each then finds the other's claim before it merges the other's index.

use rumormill_dht_protocol::content::Kind;
use rumormill_dht_protocol::sync::State;

use super::remote::{Remote, values};
use super::transfer::Blocks;
use crate::commands::client::{ClientError, Under};

/// The ring has an unrelated folder of this name.
#[derive(Debug, thiserror::Error)]
#[error(
    "the ring has another folder named {name:?}, so nothing was merged. To merge with it or download it, add --name \
     {name:?}; to keep them apart, choose another --name. If it is no longer in use, run `rumormill ring delete` on \
     {key} and {key}/claim"
)]
pub(super) struct Unrelated {
    name: String,
    key: String,
}

fn claim_key(remote: &Remote, device: u64) -> String {
    format!("{}/claim", remote.key(device))
}

fn has_claim(remote: &Remote, blocks: &Blocks, device: u64) -> Result<bool, ClientError> {
    Ok(!values(blocks, &claim_key(remote, device))?.is_empty())
}

/// Withdraws a device's claim, so that it merges with every folder of its name.
pub(super) fn withdraw(remote: &Remote, blocks: &Blocks, own: u64) -> Result<(), ClientError> {
    if has_claim(remote, blocks, own)? { blocks.client.delete(&claim_key(remote, own)) } else { Ok(()) }
}

/// Claims a free name, or fails with [`Unrelated`] if the indexes that `remote` has just read must not be merged.
pub(super) fn check(remote: &mut Remote, blocks: &mut Blocks, state: &State, name: &str) -> anyhow::Result<()> {
    let own = state.device();
    if !has_claim(remote, blocks, own)? {
        if remote.has_published(own) {
            return Ok(());
        }
        let mut stranger = None;
        for device in others(remote, own) {
            if state.is_related_to(device, remote.index_of(device)) {
                return Ok(());
            }
            if remote.has_published(device) || has_claim(remote, blocks, device)? {
                stranger = Some(device);
            }
        }
        if let Some(device) = stranger {
            return Err(Unrelated { name: name.into(), key: remote.key(device) }.into());
        }
        blocks.client.write(Under::Key(&claim_key(remote, own)), Kind::File, &mut &b"claimed"[..])?;
        remote.register(blocks, own)?;
        remote.refresh(blocks, own)?;
    }
    for device in others(remote, own) {
        // A device that has published nothing yields to any claim, so one that has published can ignore such a rival.
        let is_rival = remote.has_published(device) || !remote.has_published(own);
        if is_rival && has_claim(remote, blocks, device)? && !state.is_related_to(device, remote.index_of(device)) {
            if !remote.has_published(own) {
                withdraw(remote, blocks, own)?;
            }
            return Err(Unrelated { name: name.into(), key: remote.key(device) }.into());
        }
    }
    Ok(())
}

fn others(remote: &Remote, own: u64) -> Vec<u64> {
    remote.devices(own).into_iter().filter(|device| *device != own).collect()
}

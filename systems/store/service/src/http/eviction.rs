//! Refuses an eviction that could lose an acknowledged write.
//!
//! If a write needs two disks, evicting one replica is safe: the eviction's barrier collects the updates of all other
//! members, and afterwards none of them confirms a write of the evicted one.

use rumormill_service::problem::Problem;
use rumormill_store_protocol::{Ack, AdminCommand, Slot, Status, Timestamp};
use tokio::time::{Instant, sleep};

use super::channel::RequestChannel;
use super::failure::not_changed;
use super::members::PAUSE;
use super::replicas::{Answered, ask, named, newest_members, silent_members};

/// Returns whether replica `number` may be evicted. If not, it responds, and can hand over its updates instead.
///
/// # Errors
/// If it does not respond, and the eviction cannot succeed or could lose an acknowledged write.
pub(super) async fn may_evict(
    channel: &RequestChannel,
    number: u32,
    all: &[Answered],
    accept_loss: bool,
) -> Result<bool, Problem> {
    let silent = silent_members(all);
    let is_silent = silent.contains(&number);
    let members = newest_members(all).unwrap_or_default();
    if is_silent && (silent.len() > 1 || members.len() < 3) {
        return Err(Problem::conflict(format!(
            "no response from {}, and an eviction needs all other replicas, at least two; restart what you can, or \
             continue in a new store with `rumormill store backup` and `restore`",
            named(&silent)
        )));
    }
    if accept_loss {
        return Ok(true);
    }
    let mut survivors = Vec::new();
    for one in all.iter().filter(|one| one.number != number && members.contains(&one.number)) {
        if let Some(report) = &one.report {
            survivors.push((one.number, &report.status));
        }
    }
    if let Some(why) = risk_of_loss(channel.ack, &survivors) {
        if !is_silent {
            return Ok(false);
        }
        return Err(Problem::conflict(format!(
            "evicting replica {number} could lose acknowledged writes, because {why}; restart it, or if its disk is \
             gone, run `rumormill store evict {number} --accept-loss`"
        )));
    }
    if members.contains(&number) && survivors.len() >= 2 {
        await_second_copies(channel, &survivors).await?;
    }
    Ok(true)
}

/// Returns why an acknowledged write may be at none of the survivors.
fn risk_of_loss(ack: Ack, survivors: &[(u32, &Status)]) -> Option<String> {
    if ack.write_quorum() == 1 {
        return Some("this store acknowledges a write that only one replica has".into());
    }
    let (recovering, _) = survivors.iter().find(|(_, status)| status.fenced)?;
    Some(format!("replica {recovering} is catching up, and may have lost their second copy"))
}

/// Waits until every update that one survivor holds is at a second, so that the next eviction is safe too.
async fn await_second_copies(channel: &RequestChannel, survivors: &[(u32, &Status)]) -> Result<(), Problem> {
    let mut updates = Timestamp::new();
    for (_, status) in survivors {
        updates.merge(&status.replica_timestamp);
    }
    let start = Instant::now();
    while start.elapsed() < channel.timeout {
        let mut held = Vec::new();
        for &(number, _) in survivors {
            let report = ask(channel, number, AdminCommand::Status).await.report;
            held.extend(report.map(|report| report.status.replica_timestamp));
        }
        if held.len() == survivors.len() && !has_single_copy(&updates, &held) {
            return Ok(());
        }
        sleep(PAUSE).await;
    }
    Err(not_changed(
        "some writes have not reached two of the other replicas; see `rumormill store status`, and try again",
    ))
}

/// Whether exactly one replica holds some of `updates`. A stream that none lists is retired, so all have executed it.
/// Forced updates are in the consensus log.
fn has_single_copy(updates: &Timestamp, held: &[Timestamp]) -> bool {
    let copies = |slot, count| held.iter().filter(|held| held.get(slot) >= count).count();
    updates.parts().any(|(slot, count)| slot != Slot::FORCED && copies(slot, count) == 1)
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    #[test]
    fn an_update_that_one_survivor_holds_delays_an_eviction() {
        let held =
            |count: u64| -> Timestamp { [(Slot { replica: PeerId(1), incarnation: 0 }, count)].into_iter().collect() };
        assert!(has_single_copy(&held(5), &[held(5), held(4), held(4)]));
        assert!(!has_single_copy(&held(5), &[held(7), held(5), held(4)]));
        assert!(!has_single_copy(&held(5), &[Timestamp::new(), Timestamp::new()]));
    }
}

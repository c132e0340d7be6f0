//! The HTTP handler for membership changes. It forwards the change to the primary and waits for completion.

use std::time::Duration;

use axum::Json;
use axum::body::Bytes as Body;
use axum::extract::{Path, State};
use rumormill_core::PeerId;
use rumormill_store_protocol::{Ack, AdminCommand, Refusal};
use serde::Deserialize;
use tokio::time::{Instant, sleep};
use utoipa::ToSchema;

use super::channel::{ReplicaReport, RequestChannel};
use super::eviction;
use super::failure::{BadBody, ChangeFailed, NotFound};
use super::kv::parsed;
use super::replicas::{Answered, Replica, ask, ask_all, named, newest_members, number, shown, silent_members};
use crate::cluster::Settings;
use rumormill_service::problem::Problem;

/// Timeout of a membership change, excluding the wait for a lease to expire.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a newly started spare may take to send its join request to the primary.
const JOIN_REQUEST_WITHIN: Duration = Duration::from_secs(6);

/// Interval between repeated requests.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// Whether a replica is to be a member.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewMember {
    member: bool,
    /// With `member: false`: evict a replica that does not respond. This is refused if it could lose an acknowledged
    /// write. A replica that does respond is removed without loss.
    #[serde(default)]
    dead: bool,
    /// With `dead`: evict the replica even if acknowledged writes may be on its disk alone.
    #[serde(default)]
    accept_loss: bool,
}

/// Returns the timeout of a membership change. It includes the lease duration, because a newly elected primary must
/// wait that long before it evicts a replica.
pub(super) fn timeout(settings: &Settings) -> Duration {
    CHANGE_TIMEOUT + Duration::from_millis(settings.lease_ms.unwrap_or(0)) * 5 / 4
}

/// Add a replica to the membership, remove it, or evict a dead one.
///
/// Responds when the change is complete, also if there was nothing to change.
#[utoipa::path(
    put, path = "/v1/replicas/{replica}/member", tag = "server", operation_id = "changeMember",
    params(("replica" = u32, Path, minimum = 1, description = "The replica's number.")), request_body = NewMember,
    responses(
        (status = 200, description = "Done; the replica's status.", body = Replica),
        BadBody, NotFound, ChangeFailed,
    ),
)]
pub(super) async fn change(
    State(channel): State<RequestChannel>,
    Path(replica): Path<String>,
    body: Body,
) -> Result<Json<Replica>, Problem> {
    let wanted: NewMember = parsed(&body)?;
    let number = number(&channel, &replica)?;
    let peer = channel.peer_of(number).ok_or_else(super::failure::stopped)?;
    if wanted.member && wanted.dead {
        return Err(Problem::bad("dead", "dead: a dead replica cannot be added; omit this field"));
    }
    let all = ask_all(&channel).await;
    let command = if wanted.member {
        check_addition(&channel, number, &all)?;
        AdminCommand::Add(peer)
    } else if wanted.dead && eviction::may_evict(&channel, number, &all, wanted.accept_loss).await? {
        AdminCommand::Evict(peer)
    } else {
        AdminCommand::Remove(peer)
    };
    let mut reconfiguration = Reconfiguration::begin(&channel, number, wanted.member, &all);
    let start = Instant::now();
    let row = loop {
        if let Some(row) = reconfiguration.step(&channel, command, start.elapsed()).await? {
            break row;
        }
        if start.elapsed() >= channel.timeout {
            return Err(reconfiguration.timeout_problem());
        }
        sleep(PAUSE).await;
    };
    Ok(Json(shown(&row, Some(wanted.member))))
}

/// Fails if a spare could not become a working replica now.
fn check_addition(channel: &RequestChannel, number: u32, all: &[Answered]) -> Result<(), Problem> {
    // Adding an unresponsive member could cost the consensus group its quorum.
    if all.iter().any(|one| one.number == number && one.report.is_none()) {
        return Err(super::failure::not_changed(&format!("replica {number} does not respond; is it running?")));
    }
    // A new member serves calls only once it has caught up with one replica of every write quorum that includes it.
    let is_new = newest_members(all).is_some_and(|members| !members.contains(&number));
    let silent = silent_members(all);
    let quorum = channel.ack.write_quorum();
    if is_new && quorum > 1 && silent.len() >= quorum - 1 {
        let why = format!("replica {number} cannot catch up without {}; restart or evict that first", named(&silent));
        return Err(super::failure::not_changed(&why));
    }
    Ok(())
}

/// Explains why the store cannot do with one replica less.
fn too_few_would_remain(ack: Ack) -> Problem {
    Problem::conflict(match ack.write_quorum() {
        1 => "this is the last replica, and a store needs at least one".into(),
        quorum => format!(
            "a write needs {quorum} replicas, and fewer would remain; add a spare first, or restart the store with a \
             lower --ack"
        ),
    })
}

/// The progress of a membership change.
struct Reconfiguration {
    number: u32,
    /// The target state: `true` to add the replica, `false` to remove it.
    member: bool,
    /// The replica to ask next: the presumed primary.
    to: u32,
    /// Whether the primary has started the change.
    has_begun: bool,
    /// Why the change has not completed yet.
    why: String,
    /// Members that did not respond when the change was requested.
    silent: Vec<u32>,
}

impl Reconfiguration {
    fn begin(channel: &RequestChannel, number: u32, member: bool, all: &[Answered]) -> Self {
        let reached = || all.iter().filter_map(|one| Some((one.number, one.report.as_ref()?)));
        let silent = silent_members(all);
        // The replica with the newest membership is the most likely to know the current primary.
        let hint =
            reached().filter(|(_, report)| report.primary.is_some()).max_by_key(|(_, report)| report.status.version);
        let to = hint.and_then(|(_, report)| report.primary);
        let to = to.or_else(|| reached().next().map(|(number, _)| number));
        let to = to.or_else(|| channel.replicas.first().map(|&(number, _)| number)).unwrap_or(number);
        Self { number, member, to, has_begun: false, why: "no replica responds".into(), silent }
    }

    /// Makes one attempt to request the membership change. Returns the replica's status if the change is complete.
    async fn step(
        &mut self,
        channel: &RequestChannel,
        command: AdminCommand,
        since: Duration,
    ) -> Result<Option<Answered>, Problem> {
        let Some(report) = ask(channel, self.to, command).await.report else {
            self.try_next(channel, format!("replica {} does not respond", self.to));
            return Ok(None);
        };
        match report.result {
            Ok(()) => return Ok(self.check_completion(channel, &report).await),
            Err(Refusal::LastMember) => return Err(too_few_would_remain(channel.ack)),
            Err(Refusal::NotPrimary(hint)) => match hint.and_then(|peer| channel.number_of(peer)) {
                Some(primary) if primary != self.to => self.to = primary,
                _ => self.try_next(channel, "no primary is elected: a majority of the replicas must be up".into()),
            },
            Err(Refusal::Missing(peer)) => {
                self.why = missing(channel, peer);
                if since >= JOIN_REQUEST_WITHIN {
                    return Err(super::failure::not_changed(&self.why));
                }
            }
            Err(Refusal::Overloaded) if matches!(command, AdminCommand::Evict(_)) => {
                self.why = format!("replica {} may still hold a lease, or another change is in progress", self.number);
            }
            Err(Refusal::Overloaded) => self.why = "another change is in progress".into(),
            Err(refusal) => self.try_next(channel, format!("replica {}: {refusal}", self.to)),
        }
        Ok(None)
    }

    /// Records why this attempt failed, and selects the next replica to ask.
    fn try_next(&mut self, channel: &RequestChannel, why: String) {
        self.why = why;
        let place = channel.replicas.iter().position(|&(number, _)| number == self.to);
        let next = place.map_or(0, |place| (place + 1) % channel.replicas.len().max(1));
        self.to = channel.replicas.get(next).map_or(self.to, |&(number, _)| number);
    }

    /// Records that the change has started. Returns the replica's status if the change is already complete.
    async fn check_completion(&mut self, channel: &RequestChannel, report: &ReplicaReport) -> Option<Answered> {
        self.has_begun = true;
        if report.members.contains(&self.number) != self.member {
            self.why = match &self.silent[..] {
                [] => "the replicas have not agreed yet".into(),
                silent => {
                    format!("{} did not respond; restart those that you can, and evict the others", named(silent))
                }
            };
            return None;
        }
        let own = ask(channel, self.number, AdminCommand::Status).await;
        if self.member && own.report.as_ref().is_none_or(|report| report.status.fenced) {
            self.why = format!("replica {} is a member, and has not caught up yet", self.number);
            return None;
        }
        Some(own)
    }

    fn timeout_problem(self) -> Problem {
        if self.has_begun { super::failure::not_yet(&self.why) } else { super::failure::not_changed(&self.why) }
    }
}

fn missing(channel: &RequestChannel, peer: PeerId) -> String {
    match channel.number_of(peer) {
        Some(number) => format!("the primary has not heard from replica {number}; is it running?"),
        None => "the primary has not heard from a replica that it needs".into(),
    }
}

/// For fuzzing: parses a request body.
pub(super) fn fuzz(body: &[u8]) {
    let _ = parsed::<NewMember>(body).is_ok();
}

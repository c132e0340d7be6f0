//! HTTP handlers that compare the replicas' contents and stream a backup.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use futures_util::future::join_all;
use rumormill_core::PeerId;
use rumormill_service::problem::Problem;
use rumormill_store_protocol::Timestamp;
use serde::Serialize;
use tokio::io::AsyncReadExt as _;
use utoipa::ToSchema;

use super::channel::RequestChannel;
use super::failure::Unreachable;
use crate::admin::{self, Contents};

/// How long a backup waits for a replica to recover, if none answers.
const RECOVERY_WITHIN: Duration = Duration::from_secs(10);

/// The response header that lists the replicas covered by a backup.
pub(crate) const INCLUDED: &str = "rumormill-replicas";

/// The result of comparing the replicas that answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Verdict {
    /// All hold the same data.
    Equal,
    /// Two have executed the same updates and hold different data.
    Diverged,
    /// The replicas have executed different updates, or fewer than two answered.
    Unknown,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Comparison {
    verdict: Verdict,
    /// The members that answered and have a state.
    digests: Vec<Digest>,
}

#[derive(Serialize, ToSchema)]
struct Digest {
    replica: u32,
    /// A 64-bit hash of the data that clients can read, in hexadecimal.
    digest: String,
}

async fn ask_all(channel: &RequestChannel, with_digest: bool) -> Vec<(u32, PeerId, Contents)> {
    // Use one expiry cutoff for all replicas, so that their digests are comparable.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, rumormill_core::time::nanos);
    let ask = async |&(number, peer): &(u32, PeerId)| {
        Some((number, peer, admin::contents(&channel.node, peer, with_digest.then_some(now)).await?))
    };
    join_all(channel.replicas.iter().map(ask)).await.into_iter().flatten().collect()
}

fn verdict(all: &[&Contents]) -> Verdict {
    let differs = |one: &Contents, other: &Contents| one.digest != other.digest;
    let contradicts = |one, other| differs(one, other) && one.executed.is_some() && one.executed == other.executed;
    match all {
        _ if all.iter().any(|one| all.iter().any(|other| contradicts(one, other))) => Verdict::Diverged,
        [first, rest @ ..] if !rest.is_empty() && !rest.iter().any(|other| differs(first, other)) => Verdict::Equal,
        _ => Verdict::Unknown,
    }
}

/// Compare the replicas' contents. Each replica takes no calls while it reads all of its data.
#[utoipa::path(
    get, path = "/v1/contents", tag = "server", operation_id = "compareContents",
    responses((status = 200, description = "The digests, and whether they agree.", body = Comparison)),
)]
pub(super) async fn compare(State(channel): State<RequestChannel>) -> Json<Comparison> {
    let all = ask_all(&channel, true).await;
    let digest = |(replica, _, contents): &(u32, _, Contents)| Digest {
        replica: *replica,
        digest: format!("{:016x}", contents.digest.unwrap_or_default()),
    };
    let verdict = verdict(&all.iter().map(|(.., contents)| contents).collect::<Vec<_>>());
    Json(Comparison { verdict, digests: all.iter().map(digest).collect() })
}

/// Get a backup: one replica's state at one moment, after it has executed every update that any reachable replica held.
#[utoipa::path(
    get, path = "/v1/backup", tag = "server", operation_id = "backup",
    responses(
        (
            status = 200, description = "A file for `rumormill store restore`.", content_type = "application/octet-stream",
            headers(("Rumormill-Replicas" = String, description = "The replicas whose updates it includes.")),
        ),
        Unreachable,
    ),
)]
pub(super) async fn backup(State(channel): State<RequestChannel>) -> Result<impl IntoResponse, Problem> {
    // Replicas that have just started answer only once they have recovered.
    let deadline = Instant::now() + RECOVERY_WITHIN;
    let mut all = ask_all(&channel, false).await;
    while all.is_empty() && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(50)).await;
        all = ask_all(&channel, false).await;
    }
    let mut including = Timestamp::new();
    all.iter().for_each(|(.., contents)| including.merge(&contents.held));
    let numbers: Vec<String> = all.iter().map(|(number, ..)| number.to_string()).collect();
    for &(_, peer, _) in &all {
        let Some(source) = admin::backup(&channel.node, peer, including.clone(), channel.has_token).await else {
            continue;
        };
        let chunks = futures_util::stream::try_unfold(Box::pin(source), async |mut source| {
            let mut chunk = Vec::with_capacity(64 << 10);
            let read = source.read_buf(&mut chunk).await?;
            std::io::Result::Ok((read > 0).then(|| (Bytes::from(chunk), source)))
        });
        let headers = [("content-type", "application/octet-stream".into()), (INCLUDED, numbers.join(", "))];
        return Ok((headers, Body::from_stream(chunks)));
    }
    let why = if (1..channel.ack.write_quorum()).contains(&all.len()) {
        "too few replicas are up to confirm the updates that they hold; start another, or if the others are gone for \
         good, set \"ack\": \"Fsync\" in cluster.json and restart these"
    } else {
        "no replica has executed all updates that the replicas hold; see `rumormill store status`, and try again"
    };
    Err(Problem::new(StatusCode::BAD_GATEWAY, why))
}

#[cfg(test)]
mod tests {
    use rumormill_store_protocol::Slot;

    use super::*;

    #[test]
    fn different_digests_mean_divergence_only_if_the_same_updates_were_executed() {
        let of = |count: Option<u64>, digest| Contents {
            held: Timestamp::new(),
            executed: count.map(|count| [(Slot::FORCED, count)].into_iter().collect()),
            digest: Some(digest),
        };
        assert_eq!(verdict(&[&of(Some(1), 7), &of(Some(2), 7)]), Verdict::Equal);
        assert_eq!(verdict(&[&of(Some(1), 7), &of(Some(2), 8), &of(Some(2), 9)]), Verdict::Diverged);
        assert_eq!(verdict(&[&of(Some(1), 7), &of(Some(2), 8)]), Verdict::Unknown);
        assert_eq!(verdict(&[&of(None, 7), &of(None, 8)]), Verdict::Unknown);
        assert_eq!(verdict(&[&of(Some(1), 7)]), Verdict::Unknown);
    }
}

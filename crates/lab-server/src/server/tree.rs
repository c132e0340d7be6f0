//! The route for the dissemination tree: the sender from which each peer first received a message.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use rumormill_core::trace::Kind;
use rumormill_trace::{ReadError, Run};
use serde::{Deserialize, Serialize};

use super::Lab;
use super::error::ApiError;

/// The highest peer number listed in a response; higher-numbered peers are only counted.
const PEERS_MAX: u32 = 100_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TreeParams {
    /// The message kind, such as `push`; all kinds if absent.
    name: Option<String>,
    community: Option<String>,
}

/// The tree of first deliveries. Its roots are the senders that have no parent.
#[derive(Debug, Default, Serialize)]
pub(super) struct Tree {
    /// The tree's edges, as (peer, sender of its first message, delivery time in seconds).
    parents: Vec<(u32, u32, f64)>,
    /// Number of peers that have a parent, including those not listed.
    reached: u32,
    /// The last peer to receive its first message.
    last: Option<u32>,
}

/// `GET /api/runs/{id}/tree`: the tree of first deliveries.
pub(super) async fn tree(
    State(lab): State<Arc<Lab>>,
    Path(id): Path<String>,
    params: Result<Query<TreeParams>, QueryRejection>,
) -> Result<Json<Tree>, ApiError> {
    let Query(params) = params?;
    lab.work(move |lab| {
        let folder = lab.manager.find(&id)?.view().lock().run().folder.clone();
        let folder = folder.ok_or_else(|| {
            ApiError::conflict("this run is not recorded, so its dissemination tree is unknown")
                .next("run it again with recording on")
        })?;
        let run = Run::at(folder.as_ref())?;
        grow(&run, &params).map(Json).map_err(|error| ApiError::conflict(error.to_string()))
    })
    .await?
}

/// Builds the dissemination tree, stopping once every peer except the root has a parent.
fn grow(run: &Run, params: &TreeParams) -> Result<Tree, ReadError> {
    let peers = run.file().peers;
    let mut reached = vec![false; peers as usize + 1];
    let mut tree = Tree::default();
    let fits = |given: &Option<String>, is: &str| given.as_deref().is_none_or(|given| given == is);
    for event in run.events() {
        let event = event?;
        let (Kind::Delivered, Some(from)) = (event.kind, event.other) else { continue };
        let (Ok(peer), Ok(from)) = (u32::try_from(event.peer.0), u32::try_from(from.0)) else { continue };
        let is_known = reached.get(peer as usize).copied().unwrap_or(true);
        if is_known || peer == from || !fits(&params.name, &event.name) || !fits(&params.community, &event.community) {
            continue;
        }
        // The first sender is the root. Mark it as reached, so that a later delivery to it does not give it a parent.
        if tree.reached == 0
            && let Some(root) = reached.get_mut(from as usize)
        {
            *root = true;
        }
        reached[peer as usize] = true;
        tree.reached += 1;
        tree.last = Some(peer);
        if peer <= PEERS_MAX {
            tree.parents.push((peer, from, event.time.as_secs_f64()));
        }
        if tree.reached + 1 >= peers {
            break;
        }
    }
    Ok(tree)
}

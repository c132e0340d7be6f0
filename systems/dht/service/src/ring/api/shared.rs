//! Contents that the node shares with others who want them.

use axum::Json;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use axum::http::StatusCode;
use rumormill_dht_protocol::ring::{Id, IdError};
use serde::{Deserialize, Serialize};

use super::Served;
use super::about::digits;
use super::keys::{Nature, Written, next};
use crate::ring::Shared;
use rumormill_service::problem::Problem;

/// How far a content is that the node shares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharing {
    /// The hash that verifies all of it.
    #[serde(with = "digits")]
    pub hash: Id,
    /// Files and folders that are here.
    pub contents: u32,
    /// Of so many that are known.
    pub of: u32,
    /// Bytes that are here, about.
    pub here: u64,
    /// Of so many; 0 as long as that is not known.
    pub bytes: u64,
    /// Nodes from which more is coming.
    pub from: u32,
    /// Is all of it here?
    pub is_complete: bool,
    /// Why it cannot be had.
    pub trouble: Option<String>,
}

/// All that the node shares: `GET /v1/shared`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AllShared {
    /// In the order of their hashes.
    pub shared: Vec<Sharing>,
}

impl From<Shared> for Sharing {
    fn from(shared: Shared) -> Self {
        let Shared { root: hash, contents, of, here, length: bytes, from, is_complete, trouble } = shared;
        Self { hash, contents, of, here, bytes, from, is_complete, trouble: trouble.map(String::from) }
    }
}

fn hash(text: &str) -> Result<Id, Problem> {
    text.parse().map_err(|error: IdError| Problem::bad("hash", error.to_string()))
}

/// `GET /v1/shared`.
pub(super) async fn all(State(Served { node, .. }): State<Served>) -> Json<AllShared> {
    Json(AllShared { shared: node.shared().into_iter().map(Sharing::from).collect() })
}

/// `POST /v1/shared`: keeps a content here. It is offered when its hash, or that of a folder with it, is shared.
pub(super) async fn keep(
    State(Served { node, .. }): State<Served>,
    nature: Result<Address<Nature>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    let Address(nature) = nature.map_err(|error| Problem::address(&error))?;
    let (mut writing, mut body) = (node.keeping(nature.kind()), body.into_data_stream());
    while let Some(bytes) = next(&mut body).await? {
        writing.push(&bytes).await?;
    }
    Ok(Json(Written::of(writing.finish().await?)))
}

/// `PUT /v1/shared/{hash}`.
pub(super) async fn share(
    State(Served { node, .. }): State<Served>,
    Path(text): Path<String>,
) -> Result<Json<Sharing>, Problem> {
    Ok(Json(node.share(hash(&text)?).await?.into()))
}

/// `DELETE /v1/shared/{hash}`.
pub(super) async fn unshare(
    State(Served { node, .. }): State<Served>,
    Path(text): Path<String>,
) -> Result<StatusCode, Problem> {
    let root = hash(&text)?;
    if !node.shared().iter().any(|shared| shared.root == root) {
        return Err(Problem::not_found(format!("the node does not share {text}")));
    }
    node.unshare(root).await?;
    Ok(StatusCode::NO_CONTENT)
}

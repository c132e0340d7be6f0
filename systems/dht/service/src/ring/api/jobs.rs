//! The HTTP handler that runs a job's tasks.

use std::convert::Infallible;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use futures_util::StreamExt as _;
use rumormill_dht_protocol::content::Kind;
use rumormill_service::problem::Problem;
use serde::Deserialize;
use utoipa::IntoParams;

use super::ApiState;
use super::errors::{Absent, Unavailable};
use super::keys::{Binary, KEY_PARAMETER, read_body};
use crate::ring::jobs::{self, FUEL_MAX, Input, MODULE_BYTES_MAX, Split};
use crate::ring::{Content, Value, key_of};

rumormill_service::error_responses! {
    BadJob { 400: "A parameter is invalid, or the key has a folder or several values.", 413: "The module exceeds 4 MiB." }
}

/// The query parameters of a job.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Options {
    #[param(inline)]
    split: Split,
    /// The fuel of each task, up to 1,000,000,000.
    fuel: u64,
}

/// Map each piece of a file with the WebAssembly module in the body, at a node that holds the piece.
///
/// The client joins each `tail` with the next `head`, maps that record, and reduces all pairs, as `rumormill ring map` does.
#[utoipa::path(
    post, path = "/v1/map/{key}", tag = "keys", params(("key" = String, Path, description = KEY_PARAMETER), Options),
    request_body(content = Binary, content_type = "application/wasm"),
    responses(
        (
            status = 200, content_type = "application/x-ndjson",
            description = "In order, `{\"piece\": {node, attempts, output: {head, pairs, tail}}}` with bytes in Base64, or \
                `{\"error\": TEXT}`, for each piece. The last line is `{\"end\": {}}`.",
        ),
        Absent, BadJob, Unavailable,
    ),
)]
pub(super) async fn map(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
    options: Result<Query<Options>, QueryRejection>,
    body: Body,
) -> Result<Body, Problem> {
    let wasm = read_body(body, MODULE_BYTES_MAX).await?;
    let Query(Options { split, fuel }) = options.map_err(|error| Problem::address(&error))?;
    if fuel > FUEL_MAX {
        return Err(Problem::bad("fuel", format!("must be at most {FUEL_MAX}")));
    }
    // The upload guard protects the module and the file from garbage collection until the job ends.
    let (upload, key) = (node.begin_upload(), key_of(&name));
    let input = match node.get(key).await? {
        Content::Values { values, .. } => match &values[..] {
            [Value::Bytes(bytes)] => Input::Bytes(key, bytes.to_vec()),
            [Value::Content { root, .. }] => Input::Blocks(*root),
            _ => return Err(Problem::bad("key", format!("{name} has conflicting values; name one by its hash"))),
        },
        Content::Tombstone { .. } => return Err(Problem::new(StatusCode::GONE, format!("{name} was deleted"))),
        Content::Missing => Input::Blocks(key),
    };
    if let Input::Blocks(root) = input {
        let reading = node.reading(root, 0).await?.ok_or_else(|| Problem::not_found(format!("{name} has no value")))?;
        if reading.kind() == Kind::Directory {
            return Err(Problem::bad("key", format!("{name} is a folder; a job runs on one file")));
        }
    }
    let mut module = node.writing(Kind::File);
    module.push(&wasm).await?;
    let module = module.finish().await?.root;
    Ok(Body::from_stream(jobs::run(node, module, split, fuel, input).map(move |progress| {
        let _held = &upload;
        Ok::<_, Infallible>(serde_json::to_string(&progress).unwrap_or_default() + "\n")
    })))
}

//! HTTP handlers that stream values as raw bytes. The node splits long values into blocks and reassembles them.

use std::io;

use axum::Json;
use axum::body::{Body, BodyDataStream, Bytes};
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse as _, Response};
use futures_util::{Stream, StreamExt as _, stream};
use rumormill_dht_protocol::content::{Kind, root_of};
use rumormill_dht_protocol::dht::{Content, VALUE_MAX, Value};
use rumormill_dht_protocol::ring::Id;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use utoipa::{IntoParams, ToSchema};

use super::ApiState;
use super::errors::{Absent, BadHash, BadRead, BadUpload, Immutable, Unavailable};
use super::status::digits;
use crate::ring::{Node, Reading, RingError, Stored, key_of};
use rumormill_service::BODY_WITHIN;
use rumormill_service::problem::Problem;

/// The header with a value's root hash.
pub const HASH: &str = "rumormill-hash";

/// The header that says whether a value is a `file` or a `directory`.
pub const KIND: &str = "rumormill-kind";

/// The HTTP header that gives the number of concurrent values (siblings) of a key.
pub(crate) const VALUES: &str = "rumormill-values";

/// The OpenAPI description of the path parameter `key`.
pub(super) const KEY_PARAMETER: &str =
    "A name, or 64 hexadecimal digits: an identifier on the ring, or a value's hash.";

/// The OpenAPI description of the path parameter `name`.
const NAME_PARAMETER: &str =
    "The key is derived from this name and the node's public key, so a reader knows who wrote the value.";

/// Raw bytes.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
pub(super) struct Binary(());

/// The result of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Written {
    /// The key's identifier on the ring.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub key: Id,
    /// The hash that verifies the value.
    #[serde(with = "digits")]
    #[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
    pub hash: Id,
    /// The value's length.
    pub bytes: u64,
    /// The number of blocks in which it is stored.
    pub pieces: u64,
    /// How many of those blocks were already stored.
    pub found: u64,
}

impl Written {
    /// Describes content that is stored under its own hash.
    pub(super) fn of(stored: Stored) -> Self {
        let Stored { root, length: bytes, blocks: pieces, found } = stored;
        Self { key: root, hash: root, bytes, pieces, found }
    }
}

/// Selects a value, and the offset to read from.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(super) struct Part {
    /// Skip this many bytes.
    #[param(default = 0)]
    from: u64,
    /// Which of several concurrently written values to read, from 0. Required if the key has several.
    nth: Option<usize>,
}

/// The type of a value: `file` by default. A directory is a list of names and hashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum ValueKind {
    #[default]
    File,
    Directory,
}

/// The query parameters of an upload.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(super) struct UploadOptions {
    #[param(inline)]
    kind: ValueKind,
}

impl UploadOptions {
    pub(super) fn kind(&self) -> Kind {
        if self.kind == ValueKind::Directory { Kind::Directory } else { Kind::File }
    }
}

/// Read a value.
///
/// A long value is streamed as it is assembled. If a block is unavailable, the body ends short of its Content-Length;
/// resume with `from`.
#[utoipa::path(
    get, path = "/v1/keys/{key}", tag = "keys", params(("key" = String, Path, description = KEY_PARAMETER), Part),
    responses(
        (status = 200, description = "The value.", body = Binary, content_type = "application/octet-stream", headers(
            ("rumormill-hash" = String, description = "The hash that verifies the whole value: 64 hexadecimal digits."),
            ("rumormill-kind" = String, description = "`file` or `directory`."),
            ("rumormill-values" = u64, description = "The number of values; more than 1 after concurrent writes."),
        )),
        Absent, BadRead, Unavailable,
    ),
)]
pub(super) async fn read(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
    part: Result<Address<Part>, QueryRejection>,
) -> Result<Response, Problem> {
    let Address(Part { from, nth }) = part.map_err(|error| Problem::address(&error))?;
    let (key, index) = (key_of(&name), nth.unwrap_or(0));
    let (value, count) = match node.get(key).await? {
        Content::Values { values, .. } if nth.is_none() && values.len() > 1 => {
            return Ok(conflict(&name, values.len()));
        }
        Content::Values { mut values, .. } if index < values.len() => {
            let count = values.len();
            (values.swap_remove(index), count)
        }
        Content::Values { values, .. } => {
            return Err(Problem::bad("nth", format!("the key has {} values, numbered from 0", values.len())));
        }
        Content::Tombstone { .. } => return Err(Problem::new(StatusCode::GONE, format!("{name} was deleted"))),
        // The key has no value, but it may be the root hash of stored content, so try that.
        Content::Missing => (Value::Content { root: key, length: 0 }, 1),
    };
    let mut response = match (respond(&node, &value, from).await?, value) {
        (Some(response), _) => response,
        (None, Value::Content { root, length: 1.. }) => return Err(RingError::Lost(root).into()),
        (None, _) => return Err(Problem::not_found(format!("{name} has no value"))),
    };
    response.headers_mut().insert(VALUES, count.into());
    Ok(response)
}

/// Builds the response to a read that does not choose among a key's `count` values.
fn conflict(name: &str, count: usize) -> Response {
    let why = format!(
        "{name} has {count} conflicting values; choose one from 0 to {} with `rumormill ring get --nth N` or ?nth=N, \
         or replace all with a put",
        count - 1
    );
    ([(VALUES, HeaderValue::from(count))], Problem::new(StatusCode::CONFLICT, why)).into_response()
}

/// Read immutable content by its hash, whatever was written or deleted under that key.
#[utoipa::path(
    get, path = "/v1/content/{hash}", tag = "keys",
    params(("hash" = String, Path, description = "64 hexadecimal digits."), Part),
    responses(
        (status = 200, description = "The content.", body = Binary, content_type = "application/octet-stream"),
        (status = 404, description = "No node has this content."),
        BadHash, Unavailable,
    ),
)]
pub(super) async fn content(
    State(ApiState { node, .. }): State<ApiState>,
    Path(hash): Path<String>,
    part: Result<Address<Part>, QueryRejection>,
) -> Result<Response, Problem> {
    let Address(Part { from, .. }) = part.map_err(|error| Problem::address(&error))?;
    let root: Id = hash.parse().map_err(|_| Problem::bad("hash", "a hash is 64 hexadecimal digits"))?;
    // A short file is stored inline, with its hash as the key. Deleting that key converts the file into a block.
    let value = node.get(root).await.map(|content| addressed_by(root, content));
    let blocks = Value::Content { root, length: 0 };
    let found = respond(&node, value.as_ref().ok().and_then(Option::as_ref).unwrap_or(&blocks), from).await?;
    found.ok_or_else(|| {
        value.err().map_or_else(|| Problem::not_found(format!("no content has the hash {hash}")), Into::into)
    })
}

/// Returns the value among a key's concurrent values (`content`) whose root hash equals `key`, if any.
fn addressed_by(key: Id, content: Content) -> Option<Value> {
    let Content::Values { values, .. } = content else { return None };
    values.into_iter().find(|value| match value {
        Value::Bytes(bytes) => root_of(bytes) == key,
        Value::Content { root, .. } => *root == key,
    })
}

/// Builds a response with a value's bytes from offset `from`. Returns `None` if no node has its root block.
async fn respond(node: &Node, value: &Value, from: u64) -> Result<Option<Response>, RingError> {
    Ok(match value {
        Value::Bytes(bytes) => {
            let rest = bytes.get(usize::try_from(from).unwrap_or(usize::MAX)..).unwrap_or_default();
            let headers = headers(root_of(bytes), Kind::File, rest.len() as u64);
            Some((headers, Bytes::copy_from_slice(rest)).into_response())
        }
        Value::Content { root, .. } => node.reading(*root, from).await?.map(|reading| {
            let headers = headers(*root, reading.kind(), reading.length().saturating_sub(from));
            (headers, Body::from_stream(blocks(reading))).into_response()
        }),
    })
}

fn headers(hash: Id, kind: Kind, length: u64) -> HeaderMap {
    let kind = if kind == Kind::Directory { "directory" } else { "file" };
    let hash = HeaderValue::from_str(&hash.to_string()).unwrap_or(HeaderValue::from_static(""));
    [
        // Browsers must never render a value as a page of this origin.
        (CONTENT_TYPE, HeaderValue::from_static("application/octet-stream")),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (CONTENT_LENGTH, length.into()),
        (HeaderName::from_static(HASH), hash),
        (HeaderName::from_static(KIND), HeaderValue::from_static(kind)),
    ]
    .into_iter()
    .collect()
}

/// Streams content block by block. A missing block aborts the response, which the client detects from Content-Length.
fn blocks(reading: Reading) -> impl Stream<Item = io::Result<Bytes>> + Send {
    stream::try_unfold(reading, |mut reading| async move {
        let data = reading.next().await.map_err(io::Error::other)?;
        Ok(data.map(|data| (Bytes::from(data), reading)))
    })
}

/// Write a value, replacing any earlier one.
#[utoipa::path(
    put, path = "/v1/keys/{key}", tag = "keys",
    params(("key" = String, Path, description = KEY_PARAMETER), UploadOptions),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses(
        (status = 200, description = "The value is on the disks of all its replicas.", body = Written),
        BadUpload, Immutable, Unavailable,
    ),
)]
pub(super) async fn write(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
    options: Result<Address<UploadOptions>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    write_value(&node, Under::Key { key: key_of(&name), may_be_hash: name.parse::<Id>().is_ok() }, options, body).await
}

/// Write a signed value, under a key that only this node can write.
#[utoipa::path(
    put, path = "/v1/own/{name}", tag = "keys",
    params(("name" = String, Path, description = NAME_PARAMETER), UploadOptions),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses(
        (status = 200, description = "The value is on the disks of all its replicas.", body = Written),
        BadUpload, Unavailable,
    ),
)]
pub(super) async fn sign(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
    options: Result<Address<UploadOptions>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    write_value(&node, Under::Name(Id::of(name.as_bytes())), options, body).await
}

/// Delete a signed value.
#[utoipa::path(
    delete, path = "/v1/own/{name}", tag = "keys", params(("name" = String, Path, description = NAME_PARAMETER)),
    responses((status = 204, description = "Deleted."), Unavailable),
)]
pub(super) async fn unsign(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
) -> Result<StatusCode, Problem> {
    node.sign(Id::of(name.as_bytes()), None).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Write a value under its own hash.
#[utoipa::path(
    post, path = "/v1/keys", tag = "keys",
    params(UploadOptions),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses(
        (status = 200, description = "The value is on the disks of all its replicas.", body = Written),
        BadUpload, Unavailable,
    ),
)]
pub(super) async fn add(
    State(ApiState { node, .. }): State<ApiState>,
    options: Result<Address<UploadOptions>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    write_value(&node, Under::Hash, options, body).await
}

/// Write content under no key, as part of a folder.
///
/// It is garbage unless a key comes to refer to it: see `/v1/uploads`.
#[utoipa::path(
    post, path = "/v1/content", tag = "keys",
    params(UploadOptions),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses(
        (status = 200, description = "The content is on the disks of all its replicas.", body = Written),
        BadUpload, Unavailable,
    ),
)]
pub(super) async fn add_content(
    State(ApiState { node, .. }): State<ApiState>,
    options: Result<Address<UploadOptions>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    write_value(&node, Under::Nothing, options, body).await
}

/// Delete a value.
///
/// Its content remains under `/v1/content` until garbage is collected, and while a folder or another value shares it.
#[utoipa::path(
    delete, path = "/v1/keys/{key}", tag = "keys", params(("key" = String, Path, description = KEY_PARAMETER)),
    responses((status = 204, description = "Deleted."), Absent, Unavailable),
)]
pub(super) async fn delete(
    State(ApiState { node, .. }): State<ApiState>,
    Path(name): Path<String>,
) -> Result<StatusCode, Problem> {
    match node.get(key_of(&name)).await? {
        content @ Content::Values { .. } => {
            if let Some(Value::Bytes(bytes)) = addressed_by(key_of(&name), content) {
                let mut writing = node.writing(Kind::File);
                writing.push(&bytes).await?;
                writing.finish().await?;
            }
            node.delete(key_of(&name)).await?;
        }
        Content::Tombstone { .. } => return Err(Problem::new(StatusCode::GONE, format!("{name} was already deleted"))),
        Content::Missing if name.parse::<Id>().is_ok() && node.block(key_of(&name)).await?.is_some() => {
            node.delete(key_of(&name)).await?;
        }
        Content::Missing => return Err(Problem::not_found(format!("{name} has no value"))),
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Selects the key under which a value is written.
enum Under {
    /// A key chosen by the client.
    Key { key: Id, may_be_hash: bool },
    /// The value's own hash.
    Hash,
    /// The key of a signed value, derived from this node's public key and this name hash.
    Name(Id),
    /// No key: only the content blocks are stored.
    Nothing,
}

async fn write_value(
    node: &Node,
    under: Under,
    options: Result<Address<UploadOptions>, QueryRejection>,
    body: Body,
) -> Result<Json<Written>, Problem> {
    let Address(options) = options.map_err(|error| Problem::address(&error))?;
    let mut body = body.into_data_stream();
    let written = store(node, under, options.kind(), &mut body).await;
    if written.as_ref().is_err_and(|problem| problem.status().is_server_error()) {
        // Drain the body, because most clients read the response only after sending the whole request.
        _ = timeout(BODY_WITHIN, async { while let Some(Ok(_)) = body.next().await {} }).await;
    }
    written.map(Json)
}

async fn store(node: &Node, under: Under, kind: Kind, body: &mut BodyDataStream) -> Result<Written, Problem> {
    let _upload = node.begin_upload();
    let mut first = Vec::new();
    while first.len() <= VALUE_MAX
        && let Some(bytes) = next(body).await?
    {
        first.extend_from_slice(&bytes);
    }
    let (value, stored) = if first.len() <= VALUE_MAX && kind == Kind::File && !matches!(under, Under::Nothing) {
        let stored = Stored { root: root_of(&first), length: first.len() as u64, blocks: 1, found: 0 };
        (Value::Bytes(first.into()), stored)
    } else {
        let mut writing = node.writing(kind);
        writing.push(&first).await?;
        while let Some(bytes) = next(body).await? {
            writing.push(&bytes).await?;
        }
        let stored = writing.finish().await?;
        (Value::Content { root: stored.root, length: stored.length }, stored)
    };
    let hash = stored.root;
    let key = match under {
        Under::Name(name) => node.sign(name, Some(value)).await?,
        Under::Key { key, may_be_hash } => {
            if may_be_hash && key != hash && is_hash(node, key).await? {
                let why = format!("{key} is the hash of other content, which cannot be changed; choose another key");
                return Err(Problem::new(StatusCode::CONFLICT, why));
            }
            node.put(key, value).await.map(|()| key)?
        }
        Under::Hash => node.put(hash, value).await.map(|()| hash)?,
        Under::Nothing => hash,
    };
    Ok(Written { key, ..Written::of(stored) })
}

/// Whether a key is the hash of some content on the ring.
async fn is_hash(node: &Node, key: Id) -> Result<bool, RingError> {
    Ok(addressed_by(key, node.get(key).await?).is_some() || node.block(key).await?.is_some())
}

/// Returns the next chunk of a body, and fails if the body stalls.
pub(super) async fn next(
    body: &mut (impl Stream<Item = Result<Bytes, axum::Error>> + Unpin),
) -> Result<Option<Bytes>, Problem> {
    match timeout(BODY_WITHIN, body.next()).await {
        Ok(bytes) => bytes.transpose().map_err(|_| Problem::bad("body", "the request body is truncated")),
        Err(_) => Err(Problem::slow(BODY_WITHIN)),
    }
}

/// Reads a whole body of at most `limit` bytes.
pub(super) async fn read_body(body: Body, limit: usize) -> Result<Vec<u8>, Problem> {
    let mut all = Vec::with_capacity(limit.min(axum::body::HttpBody::size_hint(&body).lower() as usize));
    let mut body = body.into_data_stream();
    while let Some(bytes) = next(&mut body).await? {
        all.extend_from_slice(&bytes);
        if all.len() > limit {
            return Err(Problem::new(
                StatusCode::PAYLOAD_TOO_LARGE,
                format!("the body may have at most {limit} bytes"),
            ));
        }
    }
    Ok(all)
}

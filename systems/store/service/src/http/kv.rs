//! HTTP handlers of the key-value store: strings, counters, hashes and sets.

use axum::Json;
use axum::body::Bytes as Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use rumormill_store_protocol::apps::Bytes;
use rumormill_store_protocol::apps::bundle::{Answer as BundleAnswer, Query as BundleQuery, Update as BundleUpdate};
use rumormill_store_protocol::apps::kv::{Answer, Kind, Query, Update};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::channel::RequestChannel;
use super::failure::{BadBody, NotFound};
use super::session::{Session, WithToken};
use rumormill_service::problem::Problem;

type Reply<T> = Result<WithToken<Json<T>>, Problem>;

/// A value to write.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewValue {
    value: String,
}

/// An amount to add.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Sum {
    by: i64,
}

/// Selects a page of keys.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(super) struct Page {
    /// The cursor from the previous page; 0 for the first page.
    #[param(default = 0)]
    cursor: u64,
    /// A glob with `*`, `?` and `[a-z]`, as in Redis.
    pattern: Option<String>,
    /// Approximately how many keys to examine.
    #[param(minimum = 1, default = 100)]
    count: Option<u32>,
}

/// UTF-8 text, or the hexadecimal digits of other bytes.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub(super) enum Text {
    Utf8(String),
    Binary { hex: String },
}

/// A string, the fields of a hash as pairs of name and value, or the members of a set.
#[derive(Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum Entry {
    String { key: String, value: Text },
    Hash { key: String, value: Vec<(Text, Text)> },
    Set { key: String, value: Vec<Text> },
}

#[derive(Serialize, ToSchema)]
pub(super) struct Keys {
    /// The cursor of the next page; "0" after the last page.
    cursor: String,
    keys: Vec<Text>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Fields {
    /// Pairs of name and value, sorted by name.
    fields: Vec<(Text, Text)>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct FieldValue {
    value: Text,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Members {
    members: Vec<Text>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct IsMember {
    member: bool,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Changed {
    /// Always true.
    ok: bool,
    /// The new sum, or how many items were removed or added.
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<i64>,
}

/// Scan the keys: follow the cursor from 0 until it is 0 again.
#[utoipa::path(
    get, path = "/v1/keys", tag = "keys", params(Page),
    responses((status = 200, description = "A page of keys.", body = Keys)),
)]
pub(super) async fn keys(
    State(channel): State<RequestChannel>,
    session: Session,
    page: Result<Address<Page>, QueryRejection>,
) -> Reply<Keys> {
    const USUAL: u32 = 100;
    let Address(page) = page.map_err(|error| Problem::address(&error))?;
    let (pattern, count) = (page.pattern.map(Bytes::from), page.count.unwrap_or(USUAL));
    let query = Query::Scan { cursor: page.cursor, pattern, count, kind: None };
    ask(&channel, session, query, |answer| match answer {
        Answer::Page { cursor, keys } => Some(Keys { cursor: cursor.to_string(), keys: texts(&keys) }),
        _ => None,
    })
    .await
}

/// Read a key of any type.
#[utoipa::path(
    get, path = "/v1/keys/{key}", tag = "keys",
    responses((status = 200, description = "The type and the value.", body = Entry), NotFound),
)]
pub(super) async fn read(
    State(channel): State<RequestChannel>,
    Path(key): Path<String>,
    session: Session,
) -> Reply<Entry> {
    let name = Bytes::from(key.clone());
    let (token, kind) = session.query(&channel, BundleQuery::Kv(Query::Kind(name.clone()))).await?;
    let BundleAnswer::Kv(Answer::Kind(kind)) = kind else { return Err(super::failure::mismatched_response()) };
    let query = match kind {
        Kind::None => return Err(absent("key", &key)),
        Kind::String => Query::Get(name),
        Kind::Hash => Query::HashAll(name),
        Kind::Set => Query::Members(name),
    };
    // Pass on the session token, so that the second query reads state at least as new as the first.
    ask(&channel, Session::after(token), query, |answer| match answer {
        Answer::Value(Some(value)) => Some(Entry::String { key, value: text(&value) }),
        Answer::Fields(fields) => Some(Entry::Hash { key, value: pairs(&fields) }),
        Answer::Members(members) => Some(Entry::Set { key, value: texts(&members) }),
        _ => None,
    })
    .await
}

/// Set a key to a string, whatever its type was.
#[utoipa::path(
    put, path = "/v1/keys/{key}", tag = "keys", request_body = NewValue,
    responses((status = 200, description = "Done.", body = Changed), BadBody),
)]
pub(super) async fn write(
    State(channel): State<RequestChannel>,
    Path(key): Path<String>,
    session: Session,
    body: Body,
) -> Reply<Changed> {
    let NewValue { value } = parsed(&body)?;
    change(&channel, session, Update::Set([(key.into(), value.into())].into())).await
}

/// Delete a key; `number` is how many keys were deleted.
#[utoipa::path(
    delete, path = "/v1/keys/{key}", tag = "keys",
    responses((status = 200, description = "Done.", body = Changed)),
)]
pub(super) async fn delete(
    State(channel): State<RequestChannel>,
    Path(key): Path<String>,
    session: Session,
) -> Reply<Changed> {
    change(&channel, session, Update::Delete(vec![key.into()])).await
}

/// Add to a counter; a missing key counts as 0.
#[utoipa::path(
    post, path = "/v1/keys/{key}/add", tag = "keys", request_body = Sum,
    responses((status = 200, description = "Done.", body = Changed), BadBody),
)]
pub(super) async fn add(
    State(channel): State<RequestChannel>,
    Path(key): Path<String>,
    session: Session,
    body: Body,
) -> Reply<Changed> {
    let Sum { by } = parsed(&body)?;
    change(&channel, session, Update::Add { key: key.into(), by }).await
}

/// Read all fields of a hash.
#[utoipa::path(
    get, path = "/v1/keys/{key}/fields", tag = "keys",
    responses((status = 200, description = "The fields.", body = Fields)),
)]
pub(super) async fn fields(
    State(channel): State<RequestChannel>,
    Path(key): Path<String>,
    session: Session,
) -> Reply<Fields> {
    ask(&channel, session, Query::HashAll(key.into()), |answer| match answer {
        Answer::Fields(fields) => Some(Fields { fields: pairs(&fields) }),
        _ => None,
    })
    .await
}

/// Read a field of a hash.
#[utoipa::path(
    get, path = "/v1/keys/{key}/fields/{field}", tag = "keys",
    responses((status = 200, description = "The value.", body = FieldValue), NotFound),
)]
pub(super) async fn field(
    State(channel): State<RequestChannel>,
    Path((key, field)): Path<(String, String)>,
    session: Session,
) -> Reply<FieldValue> {
    let query = Query::HashGet { key: key.into(), field: field.clone().into() };
    let (token, answer) = session.query(&channel, BundleQuery::Kv(query)).await?;
    match answer {
        BundleAnswer::Kv(Answer::Value(Some(value))) => Ok(WithToken(token, Json(FieldValue { value: text(&value) }))),
        BundleAnswer::Kv(Answer::Value(None)) => Err(absent("field", &field)),
        BundleAnswer::Kv(Answer::Error(error)) => Err(Problem::conflict(error.to_string())),
        _ => Err(super::failure::mismatched_response()),
    }
}

/// Set a field of a hash.
#[utoipa::path(
    put, path = "/v1/keys/{key}/fields/{field}", tag = "keys", operation_id = "setField", request_body = NewValue,
    responses((status = 200, description = "Done.", body = Changed), BadBody),
)]
pub(super) async fn set_field(
    State(channel): State<RequestChannel>,
    Path((key, field)): Path<(String, String)>,
    session: Session,
    body: Body,
) -> Reply<Changed> {
    let NewValue { value } = parsed(&body)?;
    change(&channel, session, Update::HashSet { key: key.into(), fields: vec![(field.into(), value.into())] }).await
}

/// Delete a field of a hash.
#[utoipa::path(
    delete, path = "/v1/keys/{key}/fields/{field}", tag = "keys", operation_id = "deleteField",
    responses((status = 200, description = "Done.", body = Changed)),
)]
pub(super) async fn delete_field(
    State(channel): State<RequestChannel>,
    Path((key, field)): Path<(String, String)>,
    session: Session,
) -> Reply<Changed> {
    change(&channel, session, Update::HashDelete { key: key.into(), fields: vec![field.into()] }).await
}

/// Add to a numeric field of a hash.
#[utoipa::path(
    post, path = "/v1/keys/{key}/fields/{field}/add", tag = "keys", operation_id = "addToField", request_body = Sum,
    responses((status = 200, description = "Done.", body = Changed), BadBody),
)]
pub(super) async fn add_to_field(
    State(channel): State<RequestChannel>,
    Path((key, field)): Path<(String, String)>,
    session: Session,
    body: Body,
) -> Reply<Changed> {
    let Sum { by } = parsed(&body)?;
    change(&channel, session, Update::HashAdd { key: key.into(), field: field.into(), by }).await
}

/// Read all members of a set.
#[utoipa::path(
    get, path = "/v1/keys/{key}/members", tag = "keys",
    responses((status = 200, description = "The members, sorted.", body = Members)),
)]
pub(super) async fn members(
    State(channel): State<RequestChannel>,
    Path(key): Path<String>,
    session: Session,
) -> Reply<Members> {
    ask(&channel, session, Query::Members(key.into()), |answer| match answer {
        Answer::Members(members) => Some(Members { members: texts(&members) }),
        _ => None,
    })
    .await
}

/// Test whether a set has a member.
#[utoipa::path(
    get, path = "/v1/keys/{key}/members/{member}", tag = "keys", operation_id = "isMember",
    responses((status = 200, description = "The result.", body = IsMember)),
)]
pub(super) async fn is_member(
    State(channel): State<RequestChannel>,
    Path((key, member)): Path<(String, String)>,
    session: Session,
) -> Reply<IsMember> {
    ask(&channel, session, Query::IsMember { key: key.into(), member: member.into() }, |answer| match answer {
        Answer::Number(number) => Some(IsMember { member: number == 1 }),
        _ => None,
    })
    .await
}

/// Add a member to a set.
#[utoipa::path(
    put, path = "/v1/keys/{key}/members/{member}", tag = "keys", operation_id = "addMember",
    responses((status = 200, description = "Done.", body = Changed)),
)]
pub(super) async fn add_member(
    State(channel): State<RequestChannel>,
    Path((key, member)): Path<(String, String)>,
    session: Session,
) -> Reply<Changed> {
    change(&channel, session, Update::SetAdd { key: key.into(), members: vec![member.into()] }).await
}

/// Remove a member from a set.
#[utoipa::path(
    delete, path = "/v1/keys/{key}/members/{member}", tag = "keys", operation_id = "removeMember",
    responses((status = 200, description = "Done.", body = Changed)),
)]
pub(super) async fn remove_member(
    State(channel): State<RequestChannel>,
    Path((key, member)): Path<(String, String)>,
    session: Session,
) -> Reply<Changed> {
    change(&channel, session, Update::SetRemove { key: key.into(), members: vec![member.into()] }).await
}

async fn change(channel: &RequestChannel, session: Session, update: Update) -> Reply<Changed> {
    let (token, answer) = session.update(channel, BundleUpdate::Kv(update)).await?;
    let body = match answer {
        BundleAnswer::Kv(Answer::Ok) => Changed { ok: true, number: None },
        BundleAnswer::Kv(Answer::Number(number)) => Changed { ok: true, number: Some(number) },
        BundleAnswer::Kv(Answer::Error(error)) => return Err(Problem::conflict(error.to_string())),
        _ => return Err(super::failure::mismatched_response()),
    };
    Ok(WithToken(token, Json(body)))
}

async fn ask<T>(
    channel: &RequestChannel,
    session: Session,
    query: Query,
    shape: impl FnOnce(Answer) -> Option<T>,
) -> Reply<T> {
    let (token, answer) = session.query(channel, BundleQuery::Kv(query)).await?;
    match answer {
        BundleAnswer::Kv(Answer::Error(error)) => Err(Problem::conflict(error.to_string())),
        BundleAnswer::Kv(answer) => match shape(answer) {
            Some(body) => Ok(WithToken(token, Json(body))),
            None => Err(super::failure::mismatched_response()),
        },
        _ => Err(super::failure::mismatched_response()),
    }
}

/// Parses a JSON body. An error names the invalid field, such as `value` or `movies[3].title`, or else `body`.
pub(super) fn parsed<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Problem> {
    let mut reader = serde_json::Deserializer::from_slice(body);
    let wrong = |field: String, error: &serde_json::Error| {
        let field = if field == "." { "body".to_string() } else { field };
        Problem::bad(field.clone(), format!("{field}: {error}; GET /openapi.json describes the request"))
    };
    let value = serde_path_to_error::deserialize(&mut reader)
        .map_err(|error| wrong(error.path().to_string(), error.inner()))?;
    reader.end().map_err(|error| wrong(".".into(), &error))?;
    Ok(value)
}

/// For fuzzing: parses a body as each request type.
pub(super) fn fuzz(body: &[u8]) {
    let _ = (parsed::<NewValue>(body).is_ok(), parsed::<Sum>(body).is_ok());
}

fn absent(what: &str, name: &str) -> Problem {
    Problem::not_found(format!("no {what} {name:?}"))
}

fn text(bytes: &Bytes) -> Text {
    match std::str::from_utf8(bytes) {
        Ok(text) => Text::Utf8(text.into()),
        Err(_) => Text::Binary { hex: bytes.iter().map(|byte| format!("{byte:02x}")).collect() },
    }
}

fn texts(all: &[Bytes]) -> Vec<Text> {
    all.iter().map(text).collect()
}

/// Encodes a hash as pairs, because JSON object keys cannot hold field names that are not UTF-8.
fn pairs(fields: &[(Bytes, Bytes)]) -> Vec<(Text, Text)> {
    fields.iter().map(|(name, value)| (text(name), text(value))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn responses_keep_their_json_shape() {
        let fields = [(Bytes::from(vec![0xff, 0x01]), Bytes::from("v".to_string()))];
        let entry = Entry::Hash { key: "k".into(), value: pairs(&fields) };
        assert_eq!(json!(entry), json!({ "key": "k", "type": "hash", "value": [[{ "hex": "ff01" }, "v"]] }));
        assert_eq!(json!(Changed { ok: true, number: None }), json!({ "ok": true }));
    }
}

//! The HTTP messages of the tests: parsed from their bytes, and changed to fit another run.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::net::SocketAddr;

use flate2::read::GzDecoder;
use httparse::Status;
use serde_json::Value;
use ureq_proto::http::header::LOCATION;
use ureq_proto::http::{self, Response};

use super::difference::{is_id_field, is_token};
use crate::http::Encoded;
use crate::reply::Reply;

const HEADERS_MAX: usize = 128;

/// The headers that describe one transfer. Our client writes its own, and asks for no compression.
pub(super) const TRANSFER_HEADERS: [&str; 6] =
    ["connection", "keep-alive", "content-length", "transfer-encoding", "accept-encoding", "expect"];

/// The headers that say who sends a request.
pub(super) const CREDENTIALS: [&str; 2] = ["authorization", "cookie"];

/// A shorter value is replaced only where it is a whole part of a URL, since it occurs elsewhere by chance.
pub(super) const UNIQUE_LENGTH_MIN: usize = 8;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Request {
    pub server: SocketAddr,
    pub method: String,
    /// The path and the query.
    pub target: String,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Request {
    /// Returns `None` unless the bytes are a whole request that can be sent again.
    pub fn parse(server: SocketAddr, bytes: &[u8]) -> Option<Self> {
        let mut slots = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut head = httparse::Request::new(&mut slots);
        let Ok(Status::Complete(length)) = head.parse(bytes) else { return None };
        let mut headers = headers_of(head.headers);
        let body = body_of(&headers, &bytes[length..])?;
        if value_of(&headers, "upgrade").is_some() || value_of(&headers, "expect").is_some() {
            return None;
        }
        headers.retain(|(name, _)| !TRANSFER_HEADERS.contains(&name.as_str()));
        Some(Self { server, method: head.method?.into(), target: head.path?.into(), headers, body })
    }

    pub fn encode(&self) -> Option<Encoded> {
        let url = format!("http://{}{}", self.server, self.target);
        let mut builder = http::Request::builder().method(&*self.method).uri(url);
        for (name, value) in &self.headers {
            builder = builder.header(name, value);
        }
        crate::http::encode(builder.body(&self.body[..]).ok()?).ok()
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        value_of(&self.headers, name)
    }

    pub fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Whether its method promises to change nothing.
    pub fn is_safe(&self) -> bool {
        matches!(&*self.method, "GET" | "HEAD" | "OPTIONS")
    }

    /// Whether it promises to take effect once, however often it is sent.
    pub fn is_idempotent(&self) -> bool {
        matches!(&*self.method, "PUT" | "DELETE") || self.idempotency_key().is_some()
    }

    fn idempotency_key(&self) -> Option<&str> {
        let (_, key) = self.headers.iter().find(|(name, _)| name.contains("idempotency"))?;
        Some(key)
    }

    /// Returns the values in its query and in its body, which is JSON or a form.
    pub fn fields(&self) -> BTreeMap<String, String> {
        let mut fields = BTreeMap::new();
        let query = self.target.split_once('?').map_or("", |(_, query)| query);
        fields.extend(form_urlencoded::parse(query.as_bytes()).into_owned());
        if let Ok(document) = serde_json::from_slice(&self.body) {
            add_leaves(&document, "", &mut fields);
        } else if self.header("content-type").is_some_and(|kind| kind.contains("urlencoded")) {
            fields.extend(form_urlencoded::parse(&self.body).into_owned());
        }
        fields.extend(self.idempotency_key().map(|key| ("idempotency key".into(), key.into())));
        fields
    }

    /// Returns the request as another client would send it, with new values in place of those that no earlier request
    /// has had. Copy 0 is the request itself.
    pub fn copy(&self, number: u32, earlier_values: &BTreeSet<String>) -> Self {
        let mut copy = self.clone();
        if number == 0 {
            return copy;
        }
        for value in self.fields().into_values() {
            if let Some(word) = words(&value).filter(|word| is_token(word)).max_by_key(|word| word.len())
                && !earlier_values.contains(&value)
            {
                // Digits in place of the last ones keep a UUID or an address valid.
                let other = value.replace(word, &format!("{}{number:04}", &word[..word.len() - 4]));
                copy.replace_in_content(&value, &other);
            }
        }
        copy
    }

    /// Puts a value of this run in place of a recorded one.
    pub fn replace(&mut self, recorded: &str, actual: &str) {
        if recorded.len() >= UNIQUE_LENGTH_MIN {
            self.target = self.target.replace(recorded, actual);
            self.replace_in_content(recorded, actual);
            return;
        }
        let is_border = |letter: Option<char>| letter.is_none_or(|letter| "/=&?.".contains(letter));
        let mut starts = self.target.rmatch_indices(recorded).map(|(start, _)| start);
        let whole = starts.find(|&start| {
            is_border(self.target[..start].chars().last())
                && is_border(self.target[start + recorded.len()..].chars().next())
        });
        if let Some(start) = whole {
            self.target.replace_range(start..start + recorded.len(), actual);
        }
    }

    fn replace_in_content(&mut self, old: &str, new: &str) {
        for (_, value) in &mut self.headers {
            *value = value.replace(old, new);
        }
        if let Ok(text) = str::from_utf8(&self.body) {
            self.body = text.replace(old, new).into();
        }
    }
}

/// Returns `None` unless the bytes are a whole reply.
pub(super) fn parse_reply(bytes: &[u8]) -> Option<Reply> {
    let mut slots = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Response::new(&mut slots);
    let Ok(Status::Complete(length)) = head.parse(bytes) else { return None };
    let headers = headers_of(head.headers);
    let mut body = body_of(&headers, &bytes[length..])?;
    if value_of(&headers, "content-encoding") == Some("gzip") {
        let mut plain = Vec::new();
        GzDecoder::new(&body[..]).read_to_end(&mut plain).ok()?;
        body = plain;
    }
    let mut builder = Response::builder().status(head.code?);
    for (name, value) in headers {
        builder = builder.header(name, value);
    }
    Some(Reply::new(String::new(), builder.body(body).ok()?))
}

/// Returns the ids and tokens in a reply, by where they stand.
pub(super) fn ids_in(reply: &Reply) -> BTreeMap<String, String> {
    let mut ids = BTreeMap::new();
    if let Some(document) = &reply.document {
        add_leaves(document, "", &mut ids);
    }
    ids.retain(|path, value| is_id_field(path) || !value.contains(' ') && words(value).any(is_token));
    if let Some(Ok(location)) = reply.headers.get(LOCATION).map(|value| value.to_str()) {
        for (index, part) in location.rsplit(['/', '=', '?', '&']).enumerate() {
            if is_id_in_path(part) {
                ids.insert(format!("location {index}"), part.into());
            }
        }
    }
    for (name, value) in reply.cookies() {
        ids.insert(format!("cookie {name}"), value);
    }
    ids.retain(|_, value| !value.is_empty());
    ids
}

/// Whether a part of a path names an object. A version such as `v2` does not.
pub(super) fn is_id_in_path(part: &str) -> bool {
    let is_version = part.strip_prefix('v').is_some_and(|rest| rest.len() <= 3 && rest.parse::<f32>().is_ok());
    !is_version && (part.contains(|letter: char| letter.is_ascii_digit()) || is_token(part))
}

/// Returns the runs of letters and digits in a text.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty())
}

/// Adds the texts and numbers of a document, by paths such as `.items.0.id`.
fn add_leaves(document: &Value, path: &str, leaves: &mut BTreeMap<String, String>) {
    match document {
        Value::Object(fields) => {
            for (name, field) in fields {
                add_leaves(field, &format!("{path}.{name}"), leaves);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                add_leaves(item, &format!("{path}.{index}"), leaves);
            }
        }
        Value::String(text) => _ = leaves.insert(path.into(), text.clone()),
        Value::Number(number) => _ = leaves.insert(path.into(), number.to_string()),
        Value::Null | Value::Bool(_) => {}
    }
}

fn headers_of(parsed: &[httparse::Header<'_>]) -> Vec<(String, String)> {
    parsed.iter().map(|it| (it.name.to_ascii_lowercase(), String::from_utf8_lossy(it.value).into())).collect()
}

fn value_of<'a>(headers: &'a [(String, String)], wanted: &str) -> Option<&'a str> {
    headers.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.as_str())
}

/// Returns the body in what follows a head, without the framing of chunks.
fn body_of(headers: &[(String, String)], mut rest: &[u8]) -> Option<Vec<u8>> {
    if value_of(headers, "transfer-encoding") != Some("chunked") {
        return Some(rest.into());
    }
    let mut body = Vec::new();
    loop {
        let Ok(Status::Complete((start, size))) = httparse::parse_chunk_size(rest) else { return None };
        if size == 0 {
            return Some(body);
        }
        let (chunk, after) = rest[start..].split_at_checked(size.try_into().ok()?)?;
        body.extend_from_slice(chunk);
        rest = after.strip_prefix(b"\r\n")?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(text: &str) -> Request {
        Request::parse(([10, 0, 0, 1], 80).into(), text.as_bytes()).unwrap()
    }

    #[test]
    fn chunks_are_joined_and_a_cut_body_is_no_request() {
        let head = "POST /a HTTP/1.1\r\nHost: api\r\nTransfer-Encoding: chunked\r\n\r\n";
        let parsed = request(&format!("{head}2\r\nab\r\n1\r\nc\r\n0\r\n\r\n"));
        assert_eq!((&parsed.body[..], parsed.headers.len()), (&b"abc"[..], 1));
        assert!(Request::parse(parsed.server, format!("{head}5\r\nab").as_bytes()).is_none());
    }

    #[test]
    fn a_short_id_is_replaced_only_as_the_last_whole_part_of_the_url() {
        let mut read = request("GET /users/1/orders/1?page=11 HTTP/1.1\r\nX-Tenant: 1\r\n\r\n");
        read.replace("1", "2");
        assert_eq!((&*read.target, read.header("x-tenant")), ("/users/1/orders/2?page=11", Some("1")));
    }

    #[test]
    fn a_copy_has_new_values_only_where_the_request_had() {
        let order = request("POST /orders HTTP/1.1\r\n\r\n{\"ref\":\"r-9f3a77c1\",\"sku\":\"5be04d12\"}");
        let copy = order.copy(3, &["5be04d12".to_string()].into());
        assert_eq!(copy.body, br#"{"ref":"r-9f3a0003","sku":"5be04d12"}"#);
    }
}

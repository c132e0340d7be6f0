//! Reads the requests of a HAR file, and sends them in place of tests.
//!
//! The services give other ids and tokens than those in the file. So each reply is compared with the recorded one, and
//! later requests get the values that have come in place of the recorded ones.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use regex::{Captures, Regex};
use rumormill_core::Duration;
use rumormill_supervisor::{DeclaredHar, Deployment};
use serde::Deserialize;
use ureq_proto::http::{Response, Uri};

use super::difference::is_id_field;
use super::message::{Request, TRANSFER_HEADERS, UNIQUE_LENGTH_MIN, ids_in};
use super::recording::Call;
use super::tap::Tap;
use crate::reply::{Reply, pattern};
use crate::world::World;
use crate::{http, lock};

const MEBIBYTES_MAX: u64 = 128;

/// The pause after each request, in which its background jobs can run.
const PAUSE: Duration = Duration::from_millis(200);

/// The names under which a browser reaches a published port.
const LOCAL_NAMES: [&str; 4] = ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"];

/// The headers that depend on a browser's earlier visits.
const STALE_HEADERS: [&str; 2] = ["cookie", "if-modified-since"];

/// Parts of the media types of a page's own files, which show no data.
const ASSET_TYPES: [&str; 6] = ["image/", "font", "audio/", "video/", "/css", "javascript"];

static INPUT: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?i)<(?:input|meta)\s[^>]*>"));
static ATTRIBUTE: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(\w+)=["']([^"']*)["']"#));

/// A part of a path, and a field of a query, a form or JSON. The groups are its name, what follows that, and its value.
static PART: LazyLock<Regex> = LazyLock::new(|| pattern(r"()(/)([\w-]+)"));
static FIELD: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(\w+)(=|"\s*:\s*"?)([\w-]+)"#));

/// The fields of the format that matter here.
mod format {
    use super::Deserialize;

    #[derive(Deserialize)]
    pub struct File {
        pub log: Log,
    }

    #[derive(Deserialize)]
    pub struct Log {
        pub entries: Vec<Entry>,
    }

    #[derive(Deserialize)]
    pub struct Entry {
        pub request: Message,
        pub response: Message,
    }

    #[derive(Default, Deserialize)]
    #[serde(default)]
    pub struct Message {
        pub method: String,
        pub url: String,
        /// A request that has failed has 0 or -1.
        pub status: i32,
        pub headers: Vec<Pair>,
        #[serde(alias = "postData")]
        pub content: Option<Content>,
    }

    #[derive(Deserialize)]
    pub struct Pair {
        pub name: String,
        #[serde(default)]
        pub value: String,
    }

    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    pub struct Content {
        pub mime_type: Option<String>,
        pub text: Option<String>,
        pub encoding: Option<String>,
        pub params: Vec<Pair>,
    }
}

struct Entry {
    /// Its place among all entries of the file, from 1.
    number: usize,
    request: Request,
    reply: Reply,
}

pub(super) struct Har {
    name: String,
    entries: Vec<Entry>,
    deployment: Arc<Deployment>,
}

impl Har {
    /// Reads the file of a deployment, if it has one.
    pub fn of(deployment: &Arc<Deployment>) -> Option<Result<Self, String>> {
        let (declared, path) = deployment.har()?;
        let name = declared.file.clone();
        let read = || {
            let text = read_text(&path).map_err(|error| format!("cannot read {name}: {error}"))?;
            let file: format::File = serde_json::from_str(&text).map_err(|error| {
                format!("{name} is not a HAR file: {error}; export one from the network tab of your browser")
            })?;
            let mut entries = Vec::new();
            for (index, entry) in file.log.entries.iter().enumerate() {
                entries.extend(Entry::of(index + 1, entry, declared, deployment));
            }
            if entries.is_empty() {
                let ports = Vec::from_iter(declared.ports.keys().map(|port| format!("http://localhost:{port}")));
                return Err(format!("{name} has no request to your services; record one at {}", ports.join(" or ")));
            }
            Ok(entries)
        };
        Some(read().map(|entries| Self { name, entries, deployment: deployment.clone() }))
    }

    /// Sends the first `limit` requests. Fails if a write that has succeeded in the file does not succeed now.
    pub async fn replay(&self, limit: usize, world: &World, tap: &Mutex<Tap>) -> Result<Vec<Call>, String> {
        let mut calls = Vec::new();
        let mut cookies = BTreeMap::new();
        let mut replacements = Replacements::default();
        for (position, entry) in self.entries.iter().take(limit).enumerate() {
            let mut request = replacements.applied_to(&entry.request);
            if !cookies.is_empty() {
                let pairs = Vec::from_iter(cookies.iter().map(|(name, value)| format!("{name}={value}")));
                request.headers.push(("cookie".into(), pairs.join("; ")));
            }
            let encoded = request.encode().ok_or_else(|| self.refusal(entry, "is not valid HTTP", "remove it"))?;
            lock(tap).start_watch(0, false);
            let result = http::exchange(world, encoded).await;
            let steps = lock(tap).end_watch();
            let advice = "record from before the login, with services whose volumes are new";
            let response = result.map_err(|error| self.refusal(entry, &format!("fails: {error}"), advice))?;
            let reply = Reply::new(String::new(), response);
            let [recorded, actual] = [&entry.reply, &reply].map(|reply| reply.status.as_u16());
            if !request.is_safe() && recorded < 400 && actual / 100 != recorded / 100 {
                return Err(self.refusal(entry, &format!("is answered with {actual} instead of {recorded}"), advice));
            }
            cookies.extend(reply.cookies());
            replacements.learn(entry, &reply);
            let bytes = [format!("{} {:?} ", request.target, request.headers).as_bytes(), &request.body].concat();
            calls.push(Call::new(position, bytes, request, reply, steps));
            world.sleep(PAUSE).await;
        }
        Ok(calls)
    }

    fn refusal(&self, entry: &Entry, what: &str, advice: &str) -> String {
        let Entry { number, request, .. } = entry;
        let text =
            format!("request {number} of {}, {} {}, {what}; {advice}", self.name, request.method, request.path());
        self.deployment.masks().mask(&text).into()
    }
}

fn read_text(path: &Path) -> io::Result<String> {
    let file = File::open(path)?;
    if file.metadata()?.len() > MEBIBYTES_MAX << 20 {
        return Err(io::Error::other(format!("it has more than {MEBIBYTES_MAX} MiB; record a shorter visit")));
    }
    rumormill_table::read_text(file)
}

impl Entry {
    /// Returns `None` for a request to another site, for one without a reply, and for an image, a style or a script.
    fn of(number: usize, entry: &format::Entry, declared: &DeclaredHar, deployment: &Deployment) -> Option<Self> {
        let url: Uri = entry.request.url.split('#').next()?.parse().ok()?;
        let (host, port) = (url.host()?, url.port_u16().unwrap_or(80));
        let is_local = LOCAL_NAMES.contains(&host) || host.ends_with(".localhost");
        let (service, port) =
            if is_local { declared.ports.get(&port.to_string())?.clone() } else { (host.into(), port) };
        let server = SocketAddr::new(deployment.shared_addresses().of(deployment.number_of(&service)?, false), port);

        let mut headers = vec![("host".to_string(), url.authority()?.to_string())];
        for format::Pair { name, value } in &entry.request.headers {
            let name = name.to_ascii_lowercase();
            let is_of_cache = name == "if-none-match" && entry.request.method == "GET";
            let is_own = name == "host" || name.starts_with(':') || TRANSFER_HEADERS.contains(&&*name);
            if !is_own && !is_of_cache && !STALE_HEADERS.contains(&&*name) {
                headers.push((name, value.clone()));
            }
        }
        let target = url.path_and_query()?.to_string();
        let request =
            Request { server, method: entry.request.method.clone(), target, headers, body: body_of(&entry.request) };

        let media_type = entry.response.content.as_ref().and_then(|content| content.mime_type.as_deref());
        let is_asset = ASSET_TYPES.iter().any(|part| media_type.is_some_and(|name| name.contains(part)));
        if url.scheme_str() != Some("http") || request.is_safe() && is_asset || entry.response.status < 200 {
            return None;
        }
        let mut response = Response::builder().status(u16::try_from(entry.response.status).ok()?);
        for format::Pair { name, value } in &entry.response.headers {
            if ["location", "set-cookie", "etag"].contains(&&*name.to_ascii_lowercase()) {
                // Some browsers join the cookies of a reply with line feeds.
                for line in value.lines() {
                    response = response.header(name, line);
                }
            }
        }
        Some(Self { number, request, reply: Reply::new(String::new(), response.body(body_of(&entry.response)).ok()?) })
    }
}

fn body_of(message: &format::Message) -> Vec<u8> {
    let Some(content) = &message.content else { return Vec::new() };
    match content.text.as_deref().unwrap_or_default() {
        "" => {
            let fields = content.params.iter().map(|pair| (&pair.name, &pair.value));
            form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish().into()
        }
        text if content.encoding.as_deref() == Some("base64") => STANDARD.decode(text).unwrap_or_default(),
        text => text.into(),
    }
}

/// The values of this run, by the recorded ones.
#[derive(Default)]
struct Replacements(BTreeMap<String, String>);

impl Replacements {
    fn learn(&mut self, entry: &Entry, reply: &Reply) {
        let mut actual_values = values_in(reply);
        for (place, recorded) in values_in(&entry.reply) {
            // A list may have another order, so a read does not overrule the write that has made an id.
            if let Some(actual) = actual_values.remove(&place)
                && !(entry.request.is_safe() && self.0.contains_key(&recorded))
            {
                self.0.insert(recorded, actual);
            }
        }
    }

    fn applied_to(&self, recorded: &Request) -> Request {
        let mut request = recorded.clone();
        request.target = self.with_short_ids(&self.with_short_ids(&request.target, &PART), &FIELD);
        if let Ok(text) = str::from_utf8(&request.body) {
            request.body = self.with_short_ids(text, &FIELD).into();
        }
        for (recorded, actual) in self.0.iter().filter(|(recorded, _)| recorded.len() >= UNIQUE_LENGTH_MIN) {
            let [old, new] =
                [recorded, actual].map(|it| String::from_iter(form_urlencoded::byte_serialize(it.as_bytes())));
            if old != *recorded {
                request.replace(&old, &new);
            }
            request.replace(recorded, actual);
        }
        request
    }

    /// Replaces the values that also occur by chance, but only where an id is expected.
    fn with_short_ids(&self, text: &str, places: &Regex) -> String {
        let replaced = places.replace_all(text, |found: &Captures<'_>| {
            let (whole, [name, between, value]) = found.extract();
            match self.0.get(value) {
                Some(actual) if value.len() < UNIQUE_LENGTH_MIN && (name.is_empty() || is_id_field(name)) => {
                    format!("{name}{between}{actual}")
                }
                _ => whole.to_owned(),
            }
        });
        replaced.into()
    }
}

/// Returns the ids and tokens of a reply, also those in a page's forms and in its entity tag, by where they stand.
fn values_in(reply: &Reply) -> BTreeMap<String, String> {
    let mut values = ids_in(reply);
    if let Some(Ok(tag)) = reply.headers.get("etag").map(|tag| tag.to_str()) {
        values.insert("etag".into(), tag.into());
    }
    for (index, tag) in INPUT.find_iter(&reply.text).enumerate() {
        let attributes = ATTRIBUTE.captures_iter(tag.as_str()).map(|found| found.extract().1);
        let attributes = BTreeMap::from_iter(attributes.map(|[name, value]| (name, value)));
        if let Some(name) = attributes.get("name")
            && let Some(value) = attributes.get("value").or(attributes.get("content"))
            && value.len() >= UNIQUE_LENGTH_MIN
        {
            values.insert(format!("field {index} {name}"), (*value).into());
        }
    }
    values
}

#[test]
fn recorded_ids_and_tokens_give_way_to_those_of_this_run() {
    let pairs = [("3", "7"), ("7", "1"), ("c2VjcmV0+w==", "b3RoZXI/+w==")];
    let replacements = Replacements(pairs.map(|(old, new)| (old.into(), new.into())).into());
    let text = "POST /users/3/orders/7?page=3 HTTP/1.1\r\n\r\ncount=3&order_id=7&csrf=c2VjcmV0%2Bw%3D%3D";
    let request = replacements.applied_to(&Request::parse(([0; 4], 80).into(), text.as_bytes()).unwrap());
    assert_eq!(request.target, "/users/7/orders/1?page=3");
    assert_eq!(request.body, b"count=3&order_id=1&csrf=b3RoZXI%2F%2Bw%3D%3D");
}

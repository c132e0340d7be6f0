//! The built-in function `http_client`, and the forms of its requests.

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Map, Value as Json, json};
use starlark::environment::GlobalsBuilder;
use starlark::starlark_module;
use starlark::values::{Heap, Value};

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

/// Each stands for the fresh id, in another form.
const IDS: [&str; 3] = ["{id}", "{uuid}", "{number}"];

const EXAMPLE: &str = r#"as in 'POST http://api:8000/orders {"id": "{id}"}'"#;

#[starlark_module]
pub(super) fn functions(builder: &mut GlobalsBuilder) {
    /// A client host that creates things by HTTP, and checks that each appears exactly once.
    #[allow(clippy::too_many_arguments)]
    fn http_client<'v>(
        #[starlark(require = named)] create: Option<Value<'v>>,
        #[starlark(require = named)] list: Option<Value<'v>>,
        #[starlark(require = named)] fetch: Option<Value<'v>>,
        #[starlark(require = named)] login: Option<Value<'v>>,
        #[starlark(require = named)] headers: Option<Value<'v>>,
        #[starlark(require = named)] retry: Option<Value<'v>>,
        #[starlark(require = named)] allow_errors: Option<Value<'v>>,
        heap: Heap<'v>,
    ) -> anyhow::Result<Value<'v>> {
        let mut settings = Map::new();
        for (name, value) in [("create", create), ("list", list), ("fetch", fetch), ("login", login)] {
            if let Some(value) = value {
                let request = request(&value.to_json_value()?).map_err(|why| anyhow::anyhow!("{name} {why}"))?;
                settings.insert(name.into(), request);
            }
        }
        if let Some(headers) = headers {
            settings.insert("headers".into(), header_texts(&headers.to_json_value()?).context(HEADERS)?);
        }
        for (name, value) in [("retry", retry), ("allow_errors", allow_errors)] {
            if let Some(value) = value {
                let flag = value.unpack_bool().context(format!("{name} must be true or false"))?;
                settings.insert(name.into(), flag.into());
            }
        }
        check_placeholders(&settings)?;
        Ok(heap.alloc(json!({ "name": "http-client", "client": true, "requests": settings })))
    }
}

const HEADERS: &str = "headers must be a mapping, as in {Authorization: 'Bearer {login.token}'}";

/// Reads `METHOD URL BODY`, or a mapping with those and `headers`.
fn request(written: &Json) -> Result<Json> {
    let mut fields = match written {
        Json::String(text) => split(text),
        Json::Object(fields) => fields.clone(),
        _ => bail!("must be a request, {EXAMPLE}"),
    };
    if let Some(other) = fields.keys().find(|key| !["method", "url", "body", "headers"].contains(&key.as_str())) {
        bail!("has the unknown key {other}; it takes method, url, body and headers, or one text in quotes, {EXAMPLE}");
    }
    match fields.get_mut("body") {
        Some(Json::String(_)) | None => {}
        Some(document) => *document = document.to_string().into(),
    }
    if let Some(headers) = fields.get_mut("headers") {
        *headers = header_texts(headers).context(format!("has wrong {HEADERS}"))?;
    }
    let usual = if fields.contains_key("body") { "POST" } else { "GET" };
    let method = fields.get("method").map_or(usual, |method| method.as_str().unwrap_or_default()).to_uppercase();
    ensure!(METHODS.contains(&&*method), "must begin with one of {} and a URL, {EXAMPLE}", METHODS.join(", "));
    fields.insert("method".into(), method.into());
    check_url(fields.get("url").and_then(Json::as_str).unwrap_or_default())?;
    Ok(fields.into())
}

fn split(text: &str) -> Map<String, Json> {
    let has_method = !text.split_whitespace().next().is_some_and(|word| word.contains('/'));
    let mut rest = text.trim();
    let mut fields = Map::new();
    for key in ["method", "url"].into_iter().skip(usize::from(!has_method)) {
        let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
        fields.insert(key.into(), word.into());
        rest = after.trim_start();
    }
    if !rest.is_empty() {
        fields.insert("body".into(), rest.into());
    }
    fields
}

fn check_url(url: &str) -> Result<()> {
    let rest = url.strip_prefix("http://").or(url.strip_prefix("https://"));
    let rest = rest.context(format!("needs a URL that begins with http://, {EXAMPLE}"))?;
    let host = rest.split([':', '/', '?']).next().unwrap_or_default();
    let has_user = rest.split('/').next().is_some_and(|authority| authority.contains('@'));
    ensure!(
        !has_user,
        "cannot have a user in its URL; send a header, as in headers: {{Authorization: Basic dXNlcjpwYXNz}}"
    );
    ensure!(
        !["", "localhost", "127.0.0.1", "0.0.0.0"].contains(&host),
        "is sent from inside the network, so its URL needs the name of a service and the port within its container, \
         {EXAMPLE}"
    );
    Ok(())
}

fn header_texts(headers: &Json) -> Option<Json> {
    let text = |value: &Json| match value {
        Json::String(text) => Some(text.clone()),
        Json::Number(_) | Json::Bool(_) => Some(value.to_string()),
        _ => None,
    };
    headers.as_object()?.iter().map(|(name, value)| Some((name.clone(), text(value)?))).collect()
}

fn check_placeholders(settings: &Map<String, Json>) -> Result<()> {
    let has = |name: &str, part: &str| settings.get(name).is_some_and(|it| it.to_string().contains(part));
    let create = settings.get("create").context(format!("the request create is missing; add it, {EXAMPLE}"))?;
    let stored = [&create["url"], &create["body"]].map(ToString::to_string).concat();
    ensure!(IDS.iter().any(|id| stored.contains(id)), "create needs {{id}} in its URL or body, {EXAMPLE}");
    ensure!(
        settings.contains_key("list") || settings.contains_key("fetch"),
        "create needs a request list or fetch beside it, as in list: GET http://api:8000/orders"
    );
    ensure!(
        !settings.contains_key("fetch") || IDS.iter().chain(&["{created"]).any(|part| has("fetch", part)),
        "fetch needs {{id}}, or a field of the reply such as {{created.id}}; a request for all is a list"
    );
    ensure!(!IDS.iter().any(|id| has("list", id)), "list cannot have an id; a request for one is a fetch");
    for name in settings.keys() {
        ensure!(name == "fetch" || !has(name, "{created"), "{name} cannot have {{created}}; only fetch can");
        let has_login = name != "login" && settings.contains_key("login");
        ensure!(
            has_login || !has(name, "{login"),
            "{name} has {{login}}, which is the reply to an earlier request login"
        );
    }
    Ok(())
}

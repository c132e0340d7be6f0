//! Sends requests as a user who has logged in: with their placeholders filled, with cookies, and through redirects.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, LazyLock, Mutex};

use regex::Regex;
use rumormill_core::Duration;
use serde::Deserialize;
use serde::de::IgnoredAny;
use ureq_proto::http::header::{ACCEPT, CONTENT_TYPE, COOKIE, USER_AGENT};
use ureq_proto::http::{self, HeaderName, HeaderValue, StatusCode};

use super::ids::FORMS;
use super::lock;
use super::reply::{Reply, encoded, origin_and_path, pattern};
use super::world::World;

const REDIRECTS_MAX: usize = 10;

/// How long a request waits for the login of another.
const LOGIN_WAIT: Duration = Duration::from_secs(60);

/// A placeholder such as `{login.session.token}`.
static FIELD: LazyLock<Regex> = LazyLock::new(|| pattern(r"\{(login|created)((?:\.[\w-]+)*)\}"));

/// A request as the user has written it.
#[derive(Clone, Deserialize)]
pub(super) struct Template {
    method: String,
    pub url: String,
    #[serde(default)]
    pub body: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
}

impl Template {
    pub fn get(url: String) -> Self {
        Self { method: "GET".into(), url, body: String::new(), headers: BTreeMap::new() }
    }

    pub fn mentions(&self, text: &str) -> bool {
        [&self.url, &self.body].into_iter().chain(self.headers.values()).any(|part| part.contains(text))
    }
}

/// Why a request has no useful answer.
pub(super) enum Failure {
    /// It has not succeeded, although it may have taken effect. It has a status unless its connection has failed.
    Unanswered { why: String, status: Option<StatusCode> },
    /// The requests cannot test this service as they are written.
    Mistake(String),
}

impl Failure {
    /// Whether the service or the connection is at fault.
    pub fn is_error(&self) -> bool {
        matches!(self, Self::Unanswered { status, .. } if status.is_none_or(|status| status.is_server_error()))
    }

    /// Whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        self.is_error() || self.has_status(&[408, 425, 429])
    }

    pub fn has_status(&self, codes: &[u16]) -> bool {
        matches!(self, Self::Unanswered { status: Some(status), .. } if codes.contains(&status.as_u16()))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Unanswered { why, .. } | Self::Mistake(why)) = self;
        f.write_str(why)
    }
}

/// What the placeholders of a request stand for.
#[derive(Clone, Copy, Default)]
pub(super) struct Values<'a> {
    /// The number of the id.
    pub number: u64,
    pub created: Option<&'a Reply>,
    pub login: Option<&'a Reply>,
}

impl Values<'_> {
    fn fill(self, template: &str) -> Result<String, Failure> {
        let mut text = template.to_owned();
        for form in &FORMS {
            text = text.replace(form.placeholder, &form.id(self.number));
        }
        let mut filled = String::new();
        let mut end = 0;
        for found in FIELD.captures_iter(&text) {
            let (placeholder, [source, path]) = found.extract();
            let reply = if source == "login" { self.login } else { self.created };
            let Some(value) = reply.and_then(|reply| reply.field(path)) else {
                let text = reply.map(Reply::excerpt).unwrap_or_default();
                return Err(Failure::Mistake(format!("{placeholder} is not in that reply, which is {text:?}")));
            };
            filled.extend([&text[end..found.get_match().start()], &value]);
            end = found.get_match().end();
        }
        Ok(filled + &text[end..])
    }
}

/// What a request does when a redirect tells it to get another page.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SeeOther {
    Follow,
    /// The redirect is its answer. What becomes of the other page says nothing about this request.
    Stop,
}

pub(super) struct Session {
    world: World,
    login: Option<Template>,
    /// The headers of all requests.
    headers: BTreeMap<String, String>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The reply to the latest login.
    login: Option<Arc<Reply>>,
    is_logging_in: bool,
    /// The value of each cookie by its name. All services get all cookies.
    cookies: BTreeMap<String, String>,
}

impl Session {
    pub fn new(world: World, login: Option<Template>, headers: BTreeMap<String, String>) -> Self {
        Self { world, login, headers, state: Mutex::default() }
    }

    /// Sends a request. A restart may have ended the session, so a refusal is followed by one more login.
    pub async fn send(&self, request: &Template, values: Values<'_>, see_other: SeeOther) -> Result<Reply, Failure> {
        let Some(login) = &self.login else { return self.follow(request, values, see_other).await };
        let first = self.log_in(login, None).await?;
        match self.follow(request, Values { login: Some(&first), ..values }, see_other).await {
            Err(failure) if failure.has_status(&[401, 403]) => {
                let second = self.log_in(login, Some(&first)).await?;
                self.follow(request, Values { login: Some(&second), ..values }, see_other).await
            }
            result => result,
        }
    }

    /// Returns the reply to the latest login, after a new login if there is none or it is the `stale` one.
    async fn log_in(&self, request: &Template, stale: Option<&Arc<Reply>>) -> Result<Arc<Reply>, Failure> {
        self.world.wait(LOGIN_WAIT, |_| if lock(&self.state).is_logging_in { None } else { Some(()) }).await;
        let latest = lock(&self.state).login.clone();
        if let Some(latest) = latest
            && !stale.is_some_and(|stale| Arc::ptr_eq(stale, &latest))
        {
            return Ok(latest);
        }
        lock(&self.state).is_logging_in = true;
        let result = self.follow(request, Values::default(), SeeOther::Follow).await;
        let mut state = lock(&self.state);
        state.is_logging_in = false;
        Ok(Arc::clone(state.login.insert(Arc::new(result?))))
    }

    /// Sends a request, and follows its redirects by the rules of RFC 9110.
    async fn follow(&self, template: &Template, values: Values<'_>, see_other: SeeOther) -> Result<Reply, Failure> {
        let mut request = self.filled(template, values)?;
        let title = format!("{} {}", request.method, request.url);
        for _ in 0..=REDIRECTS_MAX {
            let reply = self.exchange(&request).await?;
            let Some(target) = reply.redirect() else {
                if reply.status.is_success() {
                    return Ok(reply);
                }
                let (status, text) = (reply.status.as_str(), reply.excerpt());
                let text = text.strip_prefix(status).unwrap_or(&text).trim_start();
                let why = format!("{title} is answered with {status} {text}");
                return Err(Failure::Unanswered { why: why.trim_end().into(), status: Some(reply.status) });
            };
            if values.login.is_some() && self.is_login_page(&target) {
                let why = format!("{title} leads to the login page");
                return Err(Failure::Unanswered { why, status: Some(StatusCode::UNAUTHORIZED) });
            }
            let is_repeated = matches!(reply.status.as_u16(), 307 | 308);
            if !is_repeated && see_other == SeeOther::Stop {
                return Ok(reply);
            }
            if !is_repeated {
                request.method = "GET".into();
                request.body.clear();
            }
            request.url = target;
        }
        let why = format!("{title} is redirected more than {REDIRECTS_MAX} times");
        Err(Failure::Unanswered { why, status: Some(StatusCode::FOUND) })
    }

    fn is_login_page(&self, url: &str) -> bool {
        self.login.as_ref().is_some_and(|login| origin_and_path(&login.url).1 == origin_and_path(url).1)
    }

    /// Returns a request with the common headers, and with its placeholders filled.
    fn filled(&self, template: &Template, values: Values<'_>) -> Result<Template, Failure> {
        let mut headers = BTreeMap::new();
        for (name, value) in self.headers.iter().chain(&template.headers) {
            // The login itself has no reply to quote yet.
            if values.login.is_some() || !value.contains("{login") {
                headers.insert(name.to_ascii_lowercase(), values.fill(value)?);
            }
        }
        let method = template.method.clone();
        Ok(Template { method, url: values.fill(&template.url)?, body: values.fill(&template.body)?, headers })
    }

    /// Sends a filled request once, and keeps the cookies of its reply.
    async fn exchange(&self, request: &Template) -> Result<Reply, Failure> {
        let Template { method, url, .. } = request;
        let built = self.build(request).map_err(|error| error.to_string());
        let encoded = built.and_then(super::http::encode);
        let encoded = encoded.map_err(|why| Failure::Mistake(format!("{method} {url} cannot be sent: {why}")))?;
        let reply = match super::http::exchange(&self.world, encoded).await {
            Ok(response) => Reply::new(url.clone(), response),
            Err(error) => {
                return Err(Failure::Unanswered { why: format!("{method} {url} fails: {error}"), status: None });
            }
        };
        lock(&self.state).cookies.extend(reply.cookies());
        Ok(reply)
    }

    fn build<'a>(&self, request: &'a Template) -> Result<http::Request<&'a [u8]>, http::Error> {
        let mut builder = http::Request::builder().method(&*request.method).uri(encoded(&request.url));
        builder = builder.header(ACCEPT, "application/json, */*;q=0.5").header(USER_AGENT, "rumormill");
        if !request.body.is_empty() {
            let is_json = serde_json::from_str::<IgnoredAny>(&request.body).is_ok();
            builder = builder
                .header(CONTENT_TYPE, if is_json { "application/json" } else { "application/x-www-form-urlencoded" });
        }
        let cookies = Vec::from_iter(lock(&self.state).cookies.iter().map(|(name, value)| format!("{name}={value}")));
        if !cookies.is_empty() {
            builder = builder.header(COOKIE, cookies.join("; "));
        }
        let mut built = builder.body(request.body.as_bytes())?;
        for (name, value) in &request.headers {
            built.headers_mut().insert(HeaderName::try_from(name)?, HeaderValue::try_from(value)?);
        }
        Ok(built)
    }
}

//! A ratings client for a running store, over a front end's HTTP API.

use std::net::IpAddr;
use std::time::Duration;

use rumormill_store_protocol::Service;
use rumormill_store_protocol::apps::ratings::{Answer, Average, Counts, Movie, MovieId, Query, Score, Update, UserId};
use serde_json::{Value, json};
use ureq::http::header::AUTHORIZATION;
use ureq::http::{Method, Request};

use super::servers::{ServerState, Servers, ServersError};
use rumormill_cli::client::{self, escaped};

/// The header that carries the session token.
const SESSION: &str = "rumormill-session";

const TIMEOUT: Duration = Duration::from_secs(30);

/// A running store, reached through a front end.
pub struct Remote {
    agent: ureq::Agent,
    base: String,
    /// The session token, which is sent with every request.
    token: Option<String>,
    /// The access token to send if this process has none.
    access_token: Option<String>,
}

impl Remote {
    /// Creates a client for the front end at `url`, such as `http://127.0.0.1:8080`. No request is sent yet.
    ///
    /// # Errors
    /// If the URL does not begin with `http://`.
    pub fn at(url: &str) -> Result<Self, ServersError> {
        Self::new(url, None, TIMEOUT)
    }

    pub(crate) fn new(url: &str, access_token: Option<String>, timeout: Duration) -> Result<Self, ServersError> {
        let base = url.trim_end_matches('/').to_string();
        if !base.starts_with("http://") {
            let why = format!("{url}: a server's address begins with http://, as `rumormill store up` prints it");
            return Err(ServersError::Other(why));
        }
        // Bypass the proxy for loopback addresses, because it would resolve them to its own machine.
        let proxy = ureq::Proxy::try_from_env().filter(|_| !is_local(&base));
        Ok(Self { agent: client::config(timeout).proxy(proxy).build().into(), base, token: None, access_token })
    }

    fn ask(&mut self, method: Method, path: &str, body: Option<Value>) -> Result<(u16, Value), ServersError> {
        let lost = |error: &dyn std::fmt::Display| {
            ServersError::Other(format!("{}: {error}; is the front end up?", self.base))
        };
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.base));
        if let Some(token) = &self.token {
            request = request.header(SESSION, token);
        }
        if let Some(token) = &self.access_token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let text = body.map_or_else(String::new, |body| body.to_string());
        let request = request.header("content-type", "application/json").body(text);
        let request = request.map_err(|error| ServersError::Other(error.to_string()))?;
        let mut response = self.agent.run(request).map_err(|error| lost(&error))?;
        let status = response.status().as_u16();
        let token = response.headers().get(SESSION).and_then(|token| token.to_str().ok()).map(String::from);
        let text = response.body_mut().read_to_string().map_err(|error| lost(&error))?;
        self.token = token.or(self.token.take());
        Ok((status, serde_json::from_str(&text).unwrap_or(Value::Null)))
    }

    /// Sends a request and returns the response body, or `None` for status 404.
    fn call(&mut self, method: Method, path: &str, body: Option<Value>) -> Result<Option<Value>, ServersError> {
        match self.ask(method, path, body)? {
            (200..=299, answer) => Ok(Some(answer)),
            (404, _) => Ok(None),
            (503, _) => Err(ServersError::Busy),
            (status, answer) => {
                let message = answer["error"]["message"].as_str().unwrap_or("no reason given");
                Err(ServersError::Other(format!("{}: status {status}: {message}", self.base)))
            }
        }
    }
}

impl Servers for Remote {
    fn update(&mut self, update: Update) -> Result<Answer, ServersError> {
        // With `timeout_ms=0` each server is tried once, and the front end reports if all are busy.
        let (method, path, body) = match &update {
            Update::Rate { user, movie, score } => {
                let path = format!("/v1/movies/{}/ratings/{}?timeout_ms=0", movie.0, user.0);
                (Method::PUT, path, Some(json!({ "stars": score.stars() })))
            }
            Update::Delete { user, movie } => {
                (Method::DELETE, format!("/v1/movies/{}/ratings/{}?timeout_ms=0", movie.0, user.0), None)
            }
            Update::Import { movies, ratings } => {
                let movies = movies.iter().map(|movie| {
                    json!({ "id": movie.id.0, "title": movie.title, "year": movie.year, "genres": movie.genres })
                });
                let ratings = ratings.iter().map(|row| {
                    json!({ "user": row.user.0, "movie": row.movie.0, "stars": row.score.stars(), "time": row.time })
                });
                let body = json!({ "movies": movies.collect::<Vec<_>>(), "ratings": ratings.collect::<Vec<_>>() });
                (Method::POST, "/v1/movies".to_string(), Some(body))
            }
            _ => return Err(ServersError::Other("the HTTP API does not support this operation".into())),
        };
        let Some(answer) = self.call(method, &path, body)? else { return Ok(Answer::UnknownMovie) };
        Ok(changed(&update, &answer))
    }

    fn query(&mut self, query: Query) -> Result<Answer, ServersError> {
        let path = match &query {
            Query::Find(title) => format!("/v1/movies?timeout_ms=0&title={}", escaped(title)),
            Query::Movie(movie) | Query::Average(movie) => format!("/v1/movies/{}?timeout_ms=0", movie.0),
            Query::View { user, movie } => format!("/v1/movies/{}/ratings/{}?timeout_ms=0", movie.0, user.0),
            Query::Titles { prefix, most } => {
                format!("/v1/titles?timeout_ms=0&most={most}&prefix={}", escaped(prefix))
            }
            Query::Counts => "/v1/movies?timeout_ms=0".to_string(),
            _ => return Err(ServersError::Other("the HTTP API does not support this operation".into())),
        };
        let Some(answer) = self.call(Method::GET, &path, None)? else { return Ok(Answer::UnknownMovie) };
        Ok(found(&query, &answer))
    }

    fn services(&mut self) -> Result<Vec<Service>, ServersError> {
        Ok(self.states()?.into_iter().map(|state| state.service().unwrap_or(Service::Offline)).collect())
    }

    fn states(&mut self) -> Result<Vec<ServerState>, ServersError> {
        let answer = self.call(Method::GET, "/v1/replicas", None)?.unwrap_or(Value::Null);
        let replicas = answer["replicas"].as_array().cloned().unwrap_or_default();
        // Skip the spares. They are numbered after the front ends, so they begin at the first gap in the numbers.
        let in_order = replicas.iter().zip(1_u64..).take_while(|(replica, number)| replica["replica"] == *number);
        Ok(in_order.map(|(replica, _)| state(replica)).collect())
    }

    fn switch(&mut self, server: u32, service: Service) -> Result<(), ServersError> {
        let body = json!({ "service": service });
        match self.call(Method::PUT, &format!("/v1/replicas/{server}/service"), Some(body))? {
            Some(_) => Ok(()),
            None => Err(ServersError::NoSuchServer { number: server, servers: self.services()?.len() as u32 }),
        }
    }
}

/// Parses the JSON response to an update.
fn changed(update: &Update, answer: &Value) -> Answer {
    let before = answer["before"].as_f64().and_then(Score::new);
    let count = |name: &str| answer[name].as_u64().and_then(|count| count.try_into().ok()).unwrap_or(0);
    match update {
        Update::Rate { .. } => Answer::Rated { before },
        Update::Delete { .. } => Answer::Deleted { before },
        _ => Answer::Imported { movies: count("movies"), ratings: count("ratings") },
    }
}

/// Parses the JSON response to a query.
fn found(query: &Query, answer: &Value) -> Answer {
    let count = |name: &str| answer[name].as_u64().unwrap_or(0);
    match query {
        Query::Find(_) => {
            let found = answer["found"].as_array().into_iter().flatten().filter_map(movie).collect();
            Answer::Movies { found, total: count("total") as u32 }
        }
        Query::Movie(_) => Answer::Movies { found: movie(answer).into_iter().collect(), total: 1 },
        Query::Average(_) => Answer::Average(movie(answer).map(|(_, average)| average).unwrap_or_default()),
        Query::View { .. } => Answer::Rating(answer["stars"].as_f64().and_then(Score::new)),
        Query::Titles { .. } => {
            let titles = answer["titles"].as_array().into_iter().flatten();
            Answer::Titles(titles.filter_map(|title| title.as_str().map(String::from)).collect())
        }
        _ => Answer::Counts(Counts { movies: count("movies"), rated: count("rated"), ratings: count("ratings") }),
    }
}

/// For fuzzing: parses bytes as the response to each type of request, and formats the result.
pub(super) fn fuzz(bytes: &[u8]) {
    let answer: Value = serde_json::from_slice(bytes).unwrap_or_default();
    let (user, id) = (UserId(1), MovieId(1));
    let titles = Query::Titles { prefix: String::new(), most: 9 };
    let queries = [Query::Find(String::new()), Query::Movie(id), Query::Average(id), Query::View { user, movie: id }];
    for query in queries.into_iter().chain([titles, Query::Counts]) {
        let _ = format!("{:?}", found(&query, &answer));
    }
    let deleted = Update::Delete { user, movie: id };
    let imported = Update::Import { movies: Vec::new(), ratings: Vec::new() };
    for update in [deleted, imported] {
        let _ = format!("{:?}", changed(&update, &answer));
    }
    let _ = state(&answer);
}

/// Parses a row of `GET /v1/replicas`. Only a replica that has responded reports a service state.
fn state(replica: &Value) -> ServerState {
    match serde_json::from_value(replica["service"].clone()) {
        Err(_) => ServerState::Unreachable,
        Ok(Service::Online) if replica["member"] == false => ServerState::Spare,
        Ok(Service::Online) if replica["fenced"] == true => ServerState::CatchingUp,
        Ok(Service::Online) if replica["out_of_touch"] == true => ServerState::LeaseExpired,
        Ok(service) => ServerState::Service(service),
    }
}

fn movie(value: &Value) -> Option<(Movie, Average)> {
    let genres = value["genres"].as_array()?.iter().filter_map(|genre| genre.as_str().map(String::from)).collect();
    let movie = Movie {
        id: MovieId(value["id"].as_u64()?.try_into().ok()?),
        title: value["title"].as_str()?.into(),
        year: value["year"].as_u64().and_then(|year| year.try_into().ok()),
        genres,
    };
    let average = Average { sum: value["sum"].as_u64().unwrap_or(0), count: value["ratings"].as_u64().unwrap_or(0) };
    Some((movie, average))
}

/// Returns whether the URL's host is a loopback address.
fn is_local(base: &str) -> bool {
    let host = base.parse::<ureq::http::Uri>().ok().and_then(|uri| uri.host().map(String::from));
    let is_loopback = |host: &str| host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    host.is_some_and(|host| host.eq_ignore_ascii_case("localhost") || is_loopback(&host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_replica_that_can_serve_calls_is_online() {
        fn reached(service: &str, member: bool, fenced: bool, out_of_touch: bool) -> Value {
            json!({ "service": service, "member": member, "fenced": fenced, "out_of_touch": out_of_touch })
        }
        for (replica, expected) in [
            (reached("online", true, false, false), ServerState::Service(Service::Online)),
            (reached("offline", true, true, true), ServerState::Service(Service::Offline)),
            (reached("online", false, true, false), ServerState::Spare),
            (reached("online", true, true, false), ServerState::CatchingUp),
            (reached("online", true, false, true), ServerState::LeaseExpired),
            (json!({ "reached": false, "member": true }), ServerState::Unreachable),
        ] {
            assert_eq!(state(&replica), expected, "{replica}");
        }
    }

    #[test]
    fn loopback_addresses_bypass_the_proxy() {
        for url in ["http://127.0.0.1:8080", "http://127.9.9.9", "http://localhost:80/", "http://[::1]:8080"] {
            let remote = Remote::at(url).unwrap_or_else(|error| panic!("{error}"));
            assert!(remote.agent.config().proxy().is_none() && is_local(url), "{url}");
        }
        for url in ["http://192.168.0.7:8080", "http://localhost.example.org", "http://example.org/127.0.0.1"] {
            assert!(!is_local(url), "{url}");
        }
    }
}

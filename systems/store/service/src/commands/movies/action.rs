//! The actions of `rumormill movies`, and their outcomes.

use rumormill_core::escape::terminal;
use rumormill_store_protocol::Service;
use rumormill_store_protocol::apps::ratings::{Answer, Average, Movie, MovieId, Query, Score, Update, UserId};
use serde_json::{Value, json};

use super::hints;
use crate::movies::{ServerState, Servers, ServersError};
use rumormill_cli::output;

/// A user's action on a movie.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Action {
    Find,
    View,
    Average,
    Rate(Score),
    Delete,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Outcome {
    /// Human-readable output.
    pub text: String,
    /// Machine-readable output.
    pub json: Value,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ActionError {
    /// There is no such movie.
    #[error("{} is not in the database; {hint}", quoted(title))]
    Unknown { title: String, hint: String },
    /// Several movies have this title.
    #[error("{}", which(title, found, *total, false))]
    Several { title: String, found: Vec<(Movie, Average)>, total: u32 },
    /// The request to the servers failed.
    #[error(transparent)]
    Servers(#[from] ServersError),
}

/// Maximum number of characters of a title quoted in an error.
const SHOWN: usize = 80;

/// Quotes user input, truncating it if it is long.
pub(super) fn quoted(title: &str) -> String {
    let mut shown: String = title.chars().take(SHOWN).collect();
    if shown.len() < title.len() {
        shown.push('…');
    }
    format!("{shown:?}")
}

/// Lists the movies that match a title. The user picks one by list number at the prompt, or by id on the command line.
pub(super) fn which(title: &str, found: &[(Movie, Average)], total: u32, is_prompt: bool) -> String {
    let line = |((movie, average), nth): (&(Movie, Average), u32)| {
        let (id, mut shown) = (movie.id.0, terminal(&movie.to_string()).to_string());
        // `find` loads no ratings, so a count of zero could be wrong.
        if average.count > 0 {
            shown = format!("{shown}, {}", output::plural(average.count, "rating"));
        }
        if is_prompt { format!("\n  {nth}. {shown} (#{id})") } else { format!("\n  #{id}  {shown}") }
    };
    let lines = found.iter().zip(1..).map(line);
    let by = if is_prompt { "its number" } else { "# and its id" };
    let mut text = format!("{} matches {total} movies; choose one by {by}:", quoted(title));
    text.extend(lines);
    if total as usize > found.len() {
        text += &format!("\n  and {} more", total as usize - found.len());
    }
    text
}

/// Resolves `text` to a single movie. It is either `#ID` or a title with an optional year.
pub(super) fn movie(servers: &mut dyn Servers, text: &str) -> Result<(Movie, Average), ActionError> {
    let answer = match text.strip_prefix('#').map(str::parse) {
        Some(Ok(id)) => servers.query(Query::Movie(MovieId(id)))?,
        Some(Err(_)) => Answer::UnknownMovie,
        None => servers.query(Query::Find(text.to_string()))?,
    };
    let title = text.to_string();
    match answer {
        Answer::Movies { mut found, total: 1 } if found.len() == 1 => Ok(found.remove(0)),
        Answer::Movies { found, total } if !found.is_empty() => Err(ActionError::Several { title, found, total }),
        _ => Err(ActionError::Unknown { title, hint: hints::for_unknown(servers, text) }),
    }
}

impl Action {
    /// Whether the action needs a user id.
    pub fn needs_user(self) -> bool {
        !matches!(self, Self::Find | Self::Average)
    }

    /// Executes the action as `user`.
    pub fn execute(self, servers: &mut dyn Servers, movie: &Movie, user: UserId) -> Result<Outcome, ActionError> {
        let id = movie.id;
        let answer = match self {
            Self::Find => servers.query(Query::Movie(id))?,
            Self::View => servers.query(Query::View { user, movie: id })?,
            Self::Average => servers.query(Query::Average(id))?,
            Self::Rate(score) => servers.update(Update::Rate { user, movie: id, score })?,
            Self::Delete => servers.update(Update::Delete { user, movie: id })?,
        };
        let (text, more) = outcome(self, movie, user, answer)?;
        let mut json = json!({ "movie": id.0, "title": movie.title, "year": movie.year });
        if let (Some(all), Value::Object(more)) = (json.as_object_mut(), more) {
            all.extend(more);
        }
        Ok(Outcome { text: terminal(&text).to_string(), json })
    }
}

fn outcome(action: Action, movie: &Movie, user: UserId, answer: Answer) -> Result<(String, Value), ActionError> {
    let user = user.0;
    Ok(match answer {
        Answer::Movies { found, .. } if !found.is_empty() => {
            let genres = &found[0].0.genres;
            let year = movie.year.map_or_else(|| "year unknown".to_string(), |year| year.to_string());
            let listed = if genres.is_empty() { "no genres".to_string() } else { genres.join(", ") };
            (format!("{} (movie {}): {year}; {listed}", movie.title, movie.id.0), json!({ "genres": genres }))
        }
        Answer::Rating(Some(score)) => {
            (format!("{movie}: you rated it {score}"), json!({ "user": user, "stars": score.stars() }))
        }
        Answer::Rating(None) => (format!("{movie}: you have not rated it"), json!({ "user": user, "stars": null })),
        Answer::Average(average) => {
            let text = match average.count {
                0 => format!("{movie}: not rated"),
                count => format!("{movie}: {average} from {}", output::plural(count, "rating")),
            };
            let rounded = average.hundredths().map(|mean| mean as f64 / 100.0);
            (text, json!({ "average": rounded, "ratings": average.count }))
        }
        Answer::Rated { before } => {
            let score = if let Action::Rate(score) = action { score } else { Score::MAX };
            let instead = before.map_or_else(String::new, |before| format!(", replacing {before}"));
            let json = json!({ "user": user, "stars": score.stars(), "before": before.map(Score::stars) });
            (format!("rating sent: {movie} {score}{instead}"), json)
        }
        Answer::Deleted { before } => {
            let text = match before {
                Some(before) => format!("rating deleted: {movie}, it was {before}"),
                None => format!("{movie}: you had not rated it, so nothing was deleted"),
            };
            (text, json!({ "user": user, "before": before.map(Score::stars) }))
        }
        _ => return Err(ActionError::Unknown { title: movie.to_string(), hint: "try again".into() }),
    })
}

pub(super) fn state(service: Service) -> &'static str {
    match service {
        Service::Online => "online",
        Service::Offline => "offline",
        Service::Overloaded => "overloaded",
        Service::Isolated => "isolated",
    }
}

/// Names a server's state in the words of `store status`.
fn label(server: ServerState) -> &'static str {
    match server {
        ServerState::Service(service) => state(service),
        ServerState::Unreachable => "unreachable",
        ServerState::Spare => "spare",
        ServerState::CatchingUp => "catching up",
        ServerState::LeaseExpired => "lease expired",
    }
}

pub(super) fn service(text: &str) -> Option<Service> {
    [Service::Online, Service::Offline, Service::Overloaded]
        .into_iter()
        .find(|&service| state(service).eq_ignore_ascii_case(text))
}

/// Lists the servers' states, or changes one.
pub(super) fn change(
    servers: &mut dyn Servers,
    server: Option<u32>,
    wanted: Option<Service>,
) -> Result<Outcome, ServersError> {
    let now = servers.states()?;
    let listed = |all: &[ServerState]| {
        let row = |(server, number): (&ServerState, u32)| json!({ "server": number, "state": label(*server) });
        all.iter().zip(1..).map(row).collect::<Vec<Value>>()
    };
    let Some(server) = server else {
        let lines = now.iter().zip(1..).map(|(server, number)| format!("server {number}: {}", label(*server)));
        return Ok(Outcome { text: lines.collect::<Vec<_>>().join("\n"), json: json!({ "servers": listed(&now) }) });
    };
    let unknown = ServersError::NoSuchServer { number: server, servers: now.len() as u32 };
    let found = (server as usize).checked_sub(1).and_then(|place| now.get(place)).ok_or(unknown)?;
    // Send nothing to an unreachable server: a frozen one would apply the change long after this command has failed.
    let before = found.service().ok_or_else(|| {
        ServersError::Other(format!("server {server} is unreachable, so it was not changed; check that it is running"))
    })?;
    let otherwise = if before == Service::Online { Service::Offline } else { Service::Online };
    let after = wanted.unwrap_or(otherwise);
    servers.switch(server, after)?;
    let text = format!("server {server}: status changed from {} to {}", state(before), state(after));
    Ok(Outcome { text, json: json!({ "server": server, "before": state(before), "state": state(after) }) })
}

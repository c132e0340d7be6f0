//! `rumormill movies`: a client for movie ratings, against a running store or three embedded replicas.

mod action;
mod args;
mod shell;

use std::mem::take;
use std::path::Path;

use rumormill_store_protocol::apps::ratings::rows::imports;
use rumormill_store_protocol::apps::ratings::{Answer, Counts, Query, Update, UserId};
use serde_json::json;

use crate::movies::data::{DataError, Spool};
use crate::movies::{Embedded, OnDemand, Remote, Servers, ServersError};
use action::{Action, ActionError, Outcome};
use args::ActionArgs;
pub(crate) use args::MoviesArgs;
use rumormill_cli::bar::Bar;
use rumormill_cli::{CommandResult, Exit, Failure, output};

/// Number of ratings buffered before they are imported. With embedded servers, a larger data set is imported on demand.
const EAGER_RATINGS_MAX: u64 = 20_000;

/// Runs one action, or the interactive shell.
pub(super) fn movies(args: &MoviesArgs) -> CommandResult {
    let mut servers = open(args)?;
    match &args.action {
        Some(action) => run_action(args, action, &mut *servers),
        None => {
            shell::Shell::new(servers).map_err(Failure::Run)?.run(args.user);
            Ok(Exit::Success)
        }
    }
}

fn open(args: &MoviesArgs) -> Result<Box<dyn Servers>, Failure> {
    if let Some(url) = &args.server {
        return Ok(Box::new(Remote::at(url).map_err(Failure::input)?));
    }
    let mut servers = Embedded::start(args.overload, args.seed).map_err(Failure::input)?;
    let bar = Bar::new();
    let data = read(args.data.as_deref(), &bar).map_err(Failure::input)?;
    if data.count > EAGER_RATINGS_MAX {
        import(&mut servers, imports(data.movies.clone(), Vec::new()), |_| {}).map_err(Failure::input)?;
        bar.clear();
        return Ok(Box::new(OnDemand::new(servers, data)));
    }
    fill(&mut servers, &data, &bar).map_err(Failure::input)?;
    Ok(Box::new(servers))
}

/// Reads the data set in a folder or zip archive, or the built-in sample if `path` is `None`.
pub(crate) fn read(path: Option<&Path>, bar: &Bar) -> Result<Spool, DataError> {
    let data = Spool::read(path, &mut |done, all| bar.set(done / 2, all, || "reading".into()))?;
    if data.unknown > 0 {
        let ratings = output::plural(data.unknown, "rating");
        output::note(&format!("warning: {ratings} of movies that are not in the catalogue will not be shown"));
    }
    Ok(data)
}

/// Imports the data, unless the servers already hold at least as many movies and ratings.
pub(crate) fn fill(servers: &mut dyn Servers, data: &Spool, bar: &Bar) -> Result<(), ServersError> {
    let has_all = |counts: Counts| counts.movies >= data.movies.len() as u64 && counts.ratings >= data.count;
    if let Answer::Counts(counts) = retry_while_busy(|| servers.query(Query::Counts))?
        && has_all(counts)
    {
        return Ok(());
    }
    let (rows, mut done) = (data.movies.len() as u64 + data.count, 0);
    let mut progress = |count| {
        done += count;
        bar.set(rows + done, 2 * rows, || "importing movies and ratings".into());
    };
    let (mut movies, mut waiting) = (data.movies.clone(), Vec::new());
    for ratings in data.ratings(None) {
        waiting.extend(ratings.map_err(|error| ServersError::Other(format!("a temporary file: {error}")))?);
        if waiting.len() as u64 > EAGER_RATINGS_MAX {
            import(servers, imports(take(&mut movies), take(&mut waiting)), &mut progress)?;
        }
    }
    import(servers, imports(movies, waiting), progress)?;
    bar.clear();
    Ok(())
}

fn import(
    servers: &mut dyn Servers,
    updates: impl Iterator<Item = Update>,
    mut progress: impl FnMut(u64),
) -> Result<(), ServersError> {
    for update in updates {
        retry_while_busy(|| servers.update(update.clone()))?;
        if let Update::Import { movies, ratings } = &update {
            progress((movies.len() + ratings.len()) as u64);
        }
    }
    Ok(())
}

/// Retries a call while all servers are busy. Only imports use this; interactive calls report the failure.
fn retry_while_busy(mut call: impl FnMut() -> Result<Answer, ServersError>) -> Result<Answer, ServersError> {
    loop {
        match call() {
            Err(ServersError::Busy) => {}
            other => return other,
        }
    }
}

fn run_action(args: &MoviesArgs, action: &ActionArgs, servers: &mut dyn Servers) -> CommandResult {
    let (text, action) = match action {
        ActionArgs::Find { movie } => (movie, Action::Find),
        ActionArgs::View { movie } => (movie, Action::View),
        ActionArgs::Average { movie } => (movie, Action::Average),
        ActionArgs::Rate { movie, stars } => (
            movie,
            Action::Rate(stars.parse().map_err(|error| {
                Failure::input(anyhow::Error::new::<rumormill_store_protocol::apps::ratings::ScoreError>(error))
            })?),
        ),
        ActionArgs::Delete { movie } => (movie, Action::Delete),
        ActionArgs::Change { number, state } => return change(args, servers, *number, state.as_deref()),
    };
    if text.trim().is_empty() {
        return Err(Failure::Input(anyhow::anyhow!("specify a movie by its title, or by # and its id")));
    }
    if action.needs_user() && args.user.is_none() {
        return Err(Failure::Input(anyhow::anyhow!("specify the user with --user ID, a whole number")));
    }
    let user = UserId(args.user.unwrap_or_default());
    if let Some(times) = args.repeat {
        return repeat(args, servers, text, (action, user), times);
    }
    let movie = match action::movie(servers, text.trim()) {
        Ok((movie, _)) => movie,
        Err(error) => return Err(failure(error)),
    };
    let outcome = action.execute(servers, &movie, user).map_err(failure)?;
    print(args, &outcome);
    if args.server.is_none() && matches!(action, Action::Rate(_) | Action::Delete) {
        output::note(&output::quiet("this command's servers exit with it; use --server URL for a running store"));
    }
    Ok(Exit::Success)
}

/// Repeats a call, and counts how often all servers were busy.
fn repeat(
    args: &MoviesArgs,
    servers: &mut dyn Servers,
    text: &str,
    (action, user): (Action, UserId),
    times: u64,
) -> CommandResult {
    let movie = loop {
        match action::movie(servers, text.trim()) {
            Err(ActionError::Servers(ServersError::Busy)) => {}
            found => break found.map_err(failure)?.0,
        }
    };
    let bar = Bar::new();
    let (mut busy, mut last) = (0_u64, None);
    for nth in 1..=times {
        match action.execute(servers, &movie, user) {
            Ok(outcome) => last = Some(outcome),
            Err(ActionError::Servers(ServersError::Busy)) => busy += 1,
            Err(other) => return Err(failure(other)),
        }
        bar.set(nth, times, || format!("{busy} busy"));
    }
    bar.clear();
    let share = busy as f64 / times as f64;
    let outcome =
        last.as_ref().map_or_else(|| "all servers were busy every time".to_string(), |outcome| outcome.text.clone());
    let text = format!("{outcome}\n{busy} of {times} calls found all servers busy: {:.2} %", share * 100.0);
    let answer = last.map(|outcome| outcome.json);
    print(args, &Outcome { text, json: json!({ "calls": times, "busy": busy, "share": share, "answer": answer }) });
    Ok(Exit::Success)
}

fn change(args: &MoviesArgs, servers: &mut dyn Servers, server: Option<u32>, state: Option<&str>) -> CommandResult {
    let service = match state {
        None => None,
        Some(text) => Some(action::service(text).ok_or_else(|| {
            Failure::Input(anyhow::anyhow!("a server is online, offline or overloaded, not {text:?}"))
        })?),
    };
    let outcome = action::change(servers, server, service).map_err(|error| failure(error.into()))?;
    print(args, &outcome);
    Ok(Exit::Success)
}

fn print(args: &MoviesArgs, outcome: &Outcome) {
    if args.json { output::json(&outcome.json) } else { output::line(&outcome.text) }
}

fn failure(error: ActionError) -> Failure {
    match error {
        several @ ActionError::Several { .. } => Failure::input(several),
        ActionError::Servers(error @ ServersError::NoSuchServer { .. }) => Failure::input(error),
        other => Failure::run(other),
    }
}

//! `rumormill movies`: a client for movie ratings, against a running store or three embedded replicas.

mod action;
mod args;
mod connect;
mod hints;
mod shell;

use std::mem::take;
use std::path::Path;

use rumormill_store_protocol::apps::ratings::rows::imports;
use rumormill_store_protocol::apps::ratings::{Answer, Counts, Query, Update, UserId};
use serde_json::json;

use crate::movies::data::{DataError, Need, Spool};
use crate::movies::{Servers, ServersError};
use action::{Action, ActionError, Outcome};
use args::ActionArgs;
pub(crate) use args::MoviesArgs;
use connect::Origin;
use rumormill_cli::bar::Bar;
use rumormill_cli::{CommandResult, Exit, Failure, output};

/// Number of ratings buffered before they are imported. With embedded servers, a larger data set is imported on demand.
const EAGER_RATINGS_MAX: u64 = 20_000;

/// Maximum number of attempts at a call that the user did not ask for, while all servers are busy.
const BRIEF_ATTEMPTS: usize = 4;

/// Runs one action, or the interactive shell.
pub(super) fn movies(args: &MoviesArgs) -> CommandResult {
    let (mut servers, origin) = connect::open(args)?;
    let Some(action) = &args.action else {
        greet(args, &origin, &mut *servers);
        shell::Shell::new(servers).map_err(Failure::Run)?.run(args.user);
        return Ok(Exit::Success);
    };
    if let (Origin::Found(_), Some(line)) = (&origin, origin.describe()) {
        output::note(&output::quiet(&line));
    }
    let exit = run_action(args, action, &mut *servers)?;
    match action {
        ActionArgs::View { .. } | ActionArgs::Average { .. } if hints::is_sample(&mut *servers) => {
            output::note(&output::quiet(hints::GENERATED));
        }
        ActionArgs::Rate { .. } | ActionArgs::Delete { .. } if matches!(origin, Origin::Private) => {
            output::note(&output::quiet(
                "this command's servers exit with it; `rumormill store up --sample` keeps running",
            ));
        }
        _ => {}
    }
    Ok(exit)
}

/// Says which servers and data the prompt uses.
fn greet(args: &MoviesArgs, origin: &Origin, servers: &mut dyn Servers) {
    if let Some(line) = origin.describe() {
        output::line(&line);
    }
    if args.overload > 0.0 && !matches!(origin, Origin::Named) {
        output::line(&format!("each server is overloaded for {:.0} % of its calls", args.overload * 100.0));
    } else {
        output::line("to overload the servers for 20 % of their calls, start them with --overload 0.2");
    }
    if hints::is_sample(servers) {
        output::line(hints::GENERATED);
        output::line(&format!("movies to try: {}", hints::listed(hints::WELL_KNOWN)));
    }
}

/// Reads what is needed of the data set in a folder or zip archive, or the built-in sample if `path` is `None`.
pub(crate) fn read(path: Option<&Path>, need: Need<'_>, bar: &Bar) -> Result<Spool, DataError> {
    let data = Spool::read(path, need, &mut |done, all| bar.set(done / 2, all, || "reading".into()))?;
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

/// Retries a call a few times while all servers are busy, which outlasts a random overload but not offline servers.
fn retry_briefly<T>(call: impl FnMut() -> Result<T, ServersError>) -> Result<T, ServersError> {
    let mut results = std::iter::repeat_with(call).take(BRIEF_ATTEMPTS);
    results.find(|result| !matches!(result, Err(ServersError::Busy))).unwrap_or(Err(ServersError::Busy))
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

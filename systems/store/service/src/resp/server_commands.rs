//! Server commands: PING, INFO, CONFIG and COMMAND.

use bytes::Bytes;

use super::client::Client;
use super::commands::{COMMANDS, Command, Effect, find, shown, wrong_count};
use super::reply::Reply;

/// `PING [message]`.
pub(super) fn ping(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    match words {
        [_] => Ok(Effect::Reply(Reply::Simple("PONG"))),
        [_, message] => Ok(Effect::Reply(Reply::Bulk(Bytes::copy_from_slice(message)))),
        _ => Err(wrong_count("ping")),
    }
}

/// `INFO [section ...]`. Always returns all sections, which are short.
pub(super) fn info(_: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    Ok(Effect::Reply(Reply::text(client.server.info())))
}

/// `CONFIG GET name ...`. Supports only the two settings that redis-benchmark needs to run without a warning. Their
/// values mean that every update is logged and that there are no periodic snapshots.
pub(super) fn config(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    const SETTINGS: [(&str, &str); 2] = [("appendonly", "yes"), ("save", "")];
    let setting = |word: &&[u8]| {
        let (name, value) = SETTINGS.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes()))?;
        Some((Reply::text(name), Reply::text(value)))
    };
    let is_get = words.len() > 2 && words[1].eq_ignore_ascii_case(b"get");
    match words[2..].iter().map(setting).collect() {
        Some(settings) if is_get => Ok(Effect::Reply(Reply::Map(settings))),
        _ => Err("ERR CONFIG GET supports only appendonly and save; for settings see rumormill store up --help".into()),
    }
}

/// `COMMAND [COUNT | LIST | INFO name ... | DOCS name ...]`.
pub(super) fn command(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    let Some(what) = words.get(1) else {
        return Ok(Effect::Reply(Reply::Array(COMMANDS.iter().map(row).collect())));
    };
    let named = || words[2..].iter().map(|name| find(name));
    Ok(Effect::Reply(match what.to_ascii_lowercase().as_slice() {
        b"count" => Reply::Integer(COMMANDS.len() as i64),
        b"list" => Reply::Array(COMMANDS.iter().map(|command| Reply::text(command.name)).collect()),
        b"info" if words.len() == 2 => Reply::Array(COMMANDS.iter().map(row).collect()),
        b"info" => Reply::Array(named().map(|found| found.map_or(Reply::Null, row)).collect()),
        b"docs" if words.len() == 2 => Reply::Map(COMMANDS.iter().map(docs).collect()),
        b"docs" => Reply::Map(named().flatten().map(docs).collect()),
        _ => return Err(format!("ERR unknown subcommand '{}'. Try COMMAND LIST.", shown(what))),
    }))
}

/// Describes a command for COMMAND. Clients expect all ten elements of Redis 7. The last four (ACL categories, tips,
/// key specifications and subcommands) are empty here.
fn row(command: &Command) -> Reply {
    let (first, last, step) = command.keys;
    Reply::Array(vec![
        Reply::text(command.name),
        Reply::Integer(command.arity),
        Reply::Set(command.flags.iter().map(|flag| Reply::Simple(flag)).collect()),
        Reply::Integer(first),
        Reply::Integer(last),
        Reply::Integer(step),
        Reply::Set(Vec::new()),
        Reply::Array(Vec::new()),
        Reply::Array(Vec::new()),
        Reply::Array(Vec::new()),
    ])
}

/// Returns a command's entry in the reply to COMMAND DOCS. redis-cli requires each entry to be a map.
fn docs(command: &Command) -> (Reply, Reply) {
    let summary = match command.name {
        // `SESSION` is Rumormill's extension, so it has no page on redis.io.
        "session" => "SESSION GET returns this connection's session token, and SESSION SET token resumes from \
             one; SESSION ORDER causal|forced|immediate sets the ordering of later commands"
            .into(),
        name => format!("See https://redis.io/commands/{name}"),
    };
    (Reply::text(command.name), Reply::Map(vec![(Reply::text("summary"), Reply::text(summary))]))
}

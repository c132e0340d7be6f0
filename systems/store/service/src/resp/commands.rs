//! The command table: maps each command to a reply or a store operation.

use bytes::Bytes as Word;
use rumormill_store_protocol::Op;
use rumormill_store_protocol::apps::kv::{Kind, Query, Update};
use rumormill_store_protocol::apps::{self, Bytes};

use super::client::Client;
use super::expiry::{self, EX, EXAT, PX, PXAT};
use super::reply::Reply;
use super::results::Format;
use super::{connection_commands, scan, server_commands, transaction};

pub(super) const SYNTAX_ERROR: &str = "ERR syntax error";

/// The effect of a command.
pub(super) enum Effect {
    /// The reply is known at once.
    Reply(Reply),
    /// The command calls the store.
    Ask {
        op: Op<Update, Query>,
        /// How to convert the store's result to the reply.
        format: Format,
    },
    /// The reply depends on the results of earlier commands.
    Deferred(fn(&mut Client) -> Reply),
    /// The connection closes.
    Quit,
}

pub(super) struct Command {
    /// The command's name in lowercase.
    pub name: &'static str,
    /// Number of words in the command, including its name. As in Redis, `-n` means at least `n`.
    pub arity: i64,
    /// The first key position, last key position and step, as in Redis. All are 0 for a command without keys.
    pub keys: (i64, i64, i64),
    /// The flags that `COMMAND` reports.
    pub flags: &'static [&'static str],
    pub effect: fn(&[&[u8]], &mut Client) -> Result<Effect, String>,
}

const READ: &[&str] = &["readonly", "fast"];
const WRITE: &[&str] = &["write", "denyoom", "fast"];
const SERVER: &[&str] = &["loading", "stale", "fast"];
const ONE: (i64, i64, i64) = (1, 1, 1);
const ALL: (i64, i64, i64) = (1, -1, 1);
const NONE: (i64, i64, i64) = (0, 0, 0);

/// All commands, sorted by name.
pub(super) const COMMANDS: &[Command] = &[
    command("auth", -2, NONE, SERVER, connection_commands::auth),
    command("client", -2, NONE, SERVER, connection_commands::client),
    command("command", -1, NONE, SERVER, server_commands::command),
    command("config", -2, NONE, SERVER, server_commands::config),
    command("dbsize", 1, NONE, READ, |_, _| query(Query::Size)),
    command("decr", 2, ONE, WRITE, |words, _| add(words[1], -1)),
    command("decrby", 3, ONE, WRITE, |words, _| {
        let by = integer(words[2])?.checked_neg().ok_or("ERR decrement would overflow")?;
        add(words[1], by)
    }),
    command("del", -2, ALL, WRITE, |words, _| update(Update::Delete(all(&words[1..])))),
    command("discard", 1, NONE, SERVER, transaction::discard),
    command("echo", 2, NONE, SERVER, |words, _| Ok(Effect::Reply(Reply::Bulk(Word::copy_from_slice(words[1]))))),
    command("exec", 1, NONE, SERVER, transaction::exec),
    command("exists", -2, ALL, READ, |words, _| query(Query::Exists(all(&words[1..])))),
    command("expire", -3, ONE, WRITE, |words, _| expiry::expire(words, EX)),
    command("expireat", -3, ONE, WRITE, |words, _| expiry::expire(words, EXAT)),
    command("flushall", -1, NONE, WRITE, flush),
    command("flushdb", -1, NONE, WRITE, flush),
    command("get", 2, ONE, READ, |words, _| query(Query::Get(own(words[1])))),
    command("hdel", -3, ONE, WRITE, |words, _| {
        update(Update::HashDelete { key: own(words[1]), fields: all(&words[2..]) })
    }),
    command("hello", -1, NONE, SERVER, connection_commands::hello),
    command("hexists", 3, ONE, READ, |words, _| query(Query::HashExists { key: own(words[1]), field: own(words[2]) })),
    command("hget", 3, ONE, READ, |words, _| query(Query::HashGet { key: own(words[1]), field: own(words[2]) })),
    command("hgetall", 2, ONE, READ, |words, _| query(Query::HashAll(own(words[1])))),
    command("hincrby", 4, ONE, WRITE, |words, _| {
        let (key, field, by) = (own(words[1]), own(words[2]), integer(words[3])?);
        update(Update::HashAdd { key, field, by })
    }),
    command("hkeys", 2, ONE, READ, |words, _| query(Query::HashNames(own(words[1])))),
    command("hlen", 2, ONE, READ, |words, _| query(Query::HashLen(own(words[1])))),
    command("hmget", -3, ONE, READ, |words, _| {
        query(Query::HashGetMany { key: own(words[1]), fields: all(&words[2..]) })
    }),
    command("hmset", -4, ONE, WRITE, |words, _| {
        let update = Update::HashSet { key: own(words[1]), fields: pairs("hmset", &words[2..])? };
        Ok(Effect::Ask { op: Op::Update(update), format: Format::Ok })
    }),
    command("hscan", -3, ONE, READ, |words, _| scan::collection(words, Kind::Hash)),
    command("hset", -4, ONE, WRITE, |words, _| {
        update(Update::HashSet { key: own(words[1]), fields: pairs("hset", &words[2..])? })
    }),
    command("hvals", 2, ONE, READ, |words, _| query(Query::HashValues(own(words[1])))),
    command("incr", 2, ONE, WRITE, |words, _| add(words[1], 1)),
    command("incrby", 3, ONE, WRITE, |words, _| add(words[1], integer(words[2])?)),
    command("info", -1, NONE, SERVER, server_commands::info),
    command("keys", 2, NONE, READ, |words, _| query(Query::Keys(own(words[1])))),
    command("mget", -2, ALL, READ, |words, _| query(Query::GetMany(all(&words[1..])))),
    command("mset", -3, (1, -1, 2), WRITE, |words, _| {
        Ok(Effect::Ask { op: Op::Update(Update::Set(pairs("mset", &words[1..])?.into())), format: Format::Logged })
    }),
    command("multi", 1, NONE, SERVER, transaction::multi),
    command("persist", 2, ONE, WRITE, |words, _| update(Update::Persist(own(words[1])))),
    command("pexpire", -3, ONE, WRITE, |words, _| expiry::expire(words, PX)),
    command("pexpireat", -3, ONE, WRITE, |words, _| expiry::expire(words, PXAT)),
    command("ping", -1, NONE, SERVER, server_commands::ping),
    command("psetex", 4, ONE, WRITE, |words, _| expiry::setex(words, PX)),
    command("pttl", 2, ONE, READ, |words, _| query(Query::TimeToLive(own(words[1])))),
    command("quit", -1, NONE, SERVER, |_, _| Ok(Effect::Quit)),
    command("sadd", -3, ONE, WRITE, |words, _| {
        update(Update::SetAdd { key: own(words[1]), members: all(&words[2..]) })
    }),
    command("scan", -2, NONE, READ, scan::scan),
    command("scard", 2, ONE, READ, |words, _| query(Query::MemberCount(own(words[1])))),
    command("select", 2, NONE, SERVER, connection_commands::select),
    command("session", -2, NONE, SERVER, connection_commands::session),
    command("set", -3, ONE, WRITE, expiry::set),
    command("setex", 4, ONE, WRITE, |words, _| expiry::setex(words, EX)),
    command("setnx", 3, ONE, WRITE, expiry::setnx),
    command("sismember", 3, ONE, READ, |words, _| query(Query::IsMember { key: own(words[1]), member: own(words[2]) })),
    command("smembers", 2, ONE, READ, |words, _| query(Query::Members(own(words[1])))),
    command("srem", -3, ONE, WRITE, |words, _| {
        update(Update::SetRemove { key: own(words[1]), members: all(&words[2..]) })
    }),
    command("sscan", -3, ONE, READ, |words, _| scan::collection(words, Kind::Set)),
    command("ttl", 2, ONE, READ, |words, _| {
        Ok(Effect::Ask { op: Op::Query(Query::TimeToLive(own(words[1]))), format: Format::Seconds })
    }),
    command("type", 2, ONE, READ, |words, _| query(Query::Kind(own(words[1])))),
    command("unlink", -2, ALL, WRITE, |words, _| update(Update::Delete(all(&words[1..])))),
];

const fn command(
    name: &'static str,
    arity: i64,
    keys: (i64, i64, i64),
    flags: &'static [&'static str],
    effect: fn(&[&[u8]], &mut Client) -> Result<Effect, String>,
) -> Command {
    Command { name, arity, keys, flags, effect }
}

/// Looks up a command, ignoring case.
pub(super) fn find(name: &[u8]) -> Option<&'static Command> {
    const LONGEST: usize = 16;
    let mut small = [0; LONGEST];
    let small = small.get_mut(..name.len())?;
    small.copy_from_slice(name);
    small.make_ascii_lowercase();
    let place = COMMANDS.binary_search_by(|command| command.name.as_bytes().cmp(small)).ok()?;
    Some(&COMMANDS[place])
}

/// Returns the effect of a command. `words` must not be empty.
pub(super) fn effect(words: &[&[u8]], client: &mut Client) -> Effect {
    client.server.commands.set(client.server.commands.get() + 1);
    // An error at queueing time aborts the open transaction, whereas an error during `EXEC` does not.
    try_effect(words, client).unwrap_or_else(|why| {
        client.transaction.iter_mut().for_each(|transaction| transaction.is_aborted = true);
        Effect::Reply(Reply::Error(why))
    })
}

fn try_effect(words: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    // Fast path: most clients repeat their last command.
    let same = client.command.filter(|last| words[0].eq_ignore_ascii_case(last.name.as_bytes()));
    let command = same.or_else(|| find(words[0])).ok_or_else(|| unknown(words))?;
    client.command = Some(command);
    let count = words.len() as i64;
    if count < command.arity.abs() || (command.arity > 0 && count != command.arity) {
        return Err(wrong_count(command.name));
    }
    if !client.is_authenticated && !matches!(command.name, "auth" | "hello" | "quit") {
        return Err("NOAUTH Authentication required.".into());
    }
    let is_queued = client.transaction.is_some() && !matches!(command.name, "multi" | "exec" | "discard" | "quit");
    // Reject most server commands in a transaction, because DISCARD could not undo their effects.
    if is_queued && command.flags == SERVER && !matches!(command.name, "ping" | "echo" | "select") {
        return Err(transaction::NOT_ALLOWED.into());
    }
    let effect = (command.effect)(words, client).unwrap_or_else(|why| Effect::Reply(Reply::Error(why)));
    match &mut client.transaction {
        Some(transaction) if is_queued => transaction.queue(words, effect),
        _ => Ok(effect),
    }
}

/// Maximum number of bytes of an argument quoted in an error.
const SHOWN: usize = 128;

/// Truncates and escapes a word for an error message.
pub(super) fn shown(word: &[u8]) -> String {
    word[..word.len().min(SHOWN)].escape_ascii().to_string()
}

/// Formats the unknown-command error in Redis's wording, because some clients match on it.
fn unknown(words: &[&[u8]]) -> String {
    let mut with = String::new();
    for word in words[1..].iter().take(8) {
        if with.len() < SHOWN {
            with += &format!("'{}' ", shown(word));
        }
    }
    format!("ERR unknown command '{}', with args beginning with: {with}", shown(words[0]))
}

/// Formats the arity error in Redis's wording.
pub(super) fn wrong_count(name: &str) -> String {
    format!("ERR wrong number of arguments for '{name}' command")
}

/// `FLUSHDB [ASYNC | SYNC]` and `FLUSHALL`.
fn flush(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    match words {
        [_] => update(Update::Clear),
        [_, mode] if mode.eq_ignore_ascii_case(b"async") || mode.eq_ignore_ascii_case(b"sync") => update(Update::Clear),
        _ => Err(SYNTAX_ERROR.into()),
    }
}

fn add(key: &[u8], by: i64) -> Result<Effect, String> {
    update(Update::Add { key: own(key), by })
}

/// Returns the effect that sends an update to the store and replies with its result.
pub(super) fn update(update: Update) -> Result<Effect, String> {
    Ok(Effect::Ask { op: Op::Update(update), format: Format::Plain })
}

/// Returns the effect that sends a query to the store and replies with its result.
pub(super) fn query(query: Query) -> Result<Effect, String> {
    Ok(Effect::Ask { op: Op::Query(query), format: Format::Plain })
}

/// Copies a command argument into the store's `Bytes` type.
pub(super) fn own(word: &[u8]) -> Bytes {
    Bytes::from(word)
}

fn all(words: &[&[u8]]) -> Vec<Bytes> {
    words.iter().map(|word| own(word)).collect()
}

fn pairs(name: &str, words: &[&[u8]]) -> Result<Vec<(Bytes, Bytes)>, String> {
    if !words.len().is_multiple_of(2) {
        return Err(wrong_count(name));
    }
    Ok(words.chunks(2).map(|pair| (own(pair[0]), own(pair[1]))).collect())
}

/// Parses an integer as Redis does.
pub(super) fn integer(word: &[u8]) -> Result<i64, String> {
    let number = std::str::from_utf8(word).ok().and_then(|digits| digits.parse::<i64>().ok());
    // Redis rejects a plus sign and leading zeros.
    number
        .filter(|number| number.to_string().as_bytes() == word)
        .ok_or_else(|| apps::kv::Error::NotAnInteger.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_lookup_is_case_insensitive() {
        assert!(COMMANDS.is_sorted_by_key(|command| command.name));
        for command in COMMANDS {
            assert_eq!(find(command.name.to_uppercase().as_bytes()).unwrap().name, command.name);
        }
        assert!(find(b"").is_none() && find(b"getx").is_none() && find(&[b'a'; 99]).is_none());
    }

    #[test]
    fn integer_parsing_matches_redis() {
        let read = |text: &'static str| integer(text.as_bytes());
        assert_eq!(read("-9223372036854775808"), Ok(i64::MIN));
        for text in ["", "+1", "01", "1.0", " 1", "9223372036854775808", "-"] {
            assert_eq!(read(text), Err("ERR value is not an integer or out of range".into()), "{text}");
        }
    }
}

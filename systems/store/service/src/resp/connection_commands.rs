//! Connection commands: AUTH, HELLO, CLIENT, SELECT, and SESSION, which is Rumormill's extension.

use rumormill_store_protocol::{Order, Token};

use super::client::Client;
use super::commands::{Effect, SYNTAX_ERROR, integer, shown, wrong_count};
use super::reply::{Reply, Version};
use super::server::REDIS_VERSION;

/// `AUTH [default] password`. The password is the store's token.
pub(super) fn auth(words: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    match words {
        [_, _] if client.server.token.is_none() => {
            return Err("ERR AUTH <password> called without any password configured for the default user. Are you \
                        sure your configuration is correct?"
                .into());
        }
        [_, password] => authenticate(b"default", password, client)?,
        [_, user, password] => authenticate(user, password, client)?,
        _ => return Err(SYNTAX_ERROR.into()),
    }
    Ok(Effect::Reply(Reply::OK))
}

fn authenticate(user: &[u8], password: &[u8], client: &mut Client) -> Result<(), String> {
    if user != b"default" || client.server.token.is_some_and(|token| !token.matches(password)) {
        return Err("WRONGPASS invalid username-password pair or user is disabled.".into());
    }
    client.is_authenticated = true;
    Ok(())
}

/// `HELLO [version [AUTH default password] [SETNAME name]]`: negotiates the protocol version.
pub(super) fn hello(words: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    let mut version = client.version;
    if let Some(wanted) = words.get(1) {
        version = match *wanted {
            b"2" => Version::Resp2,
            b"3" => Version::Resp3,
            _ => return Err("NOPROTO unsupported protocol version".into()),
        };
    }
    let mut options = words.get(2..).unwrap_or_default();
    let mut name = None;
    while let [option, rest @ ..] = options {
        options = match (option.to_ascii_lowercase().as_slice(), rest) {
            (b"setname", [wanted, rest @ ..]) => {
                name = Some(named(wanted)?);
                rest
            }
            (b"auth", [user, password, rest @ ..]) => {
                authenticate(user, password, client)?;
                rest
            }
            _ => return Err(format!("ERR syntax error in HELLO option '{}'", shown(option))),
        };
    }
    if !client.is_authenticated {
        return Err("NOAUTH HELLO must be called after AUTH, or as HELLO <proto> AUTH default <password>".into());
    }
    client.version = version;
    if let Some(name) = name {
        client.name = name;
    }
    let text = Reply::text;
    Ok(Effect::Reply(Reply::Map(vec![
        (text("server"), text("redis")),
        (text("version"), text(REDIS_VERSION)),
        (text("proto"), Reply::Integer(if version == Version::Resp3 { 3 } else { 2 })),
        (text("id"), Reply::Integer(client.id as i64)),
        (text("mode"), text("standalone")),
        (text("role"), text("master")),
        (text("modules"), Reply::Array(Vec::new())),
    ])))
}

/// `CLIENT ID | GETNAME | SETNAME name | SETINFO attribute value | INFO | LIST`.
pub(super) fn client(words: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    let reply = match (words[1].to_ascii_lowercase().as_slice(), &words[2..]) {
        (b"id", []) => Reply::Integer(client.id as i64),
        (b"getname", []) if client.name.is_empty() => Reply::Null,
        (b"getname", []) => Reply::Bulk(client.name.clone().into()),
        (b"setname", [name]) => {
            client.name = named(name)?;
            Reply::OK
        }
        // The client library's name and version are accepted and ignored.
        (b"setinfo", [attribute, _]) => match attribute.to_ascii_lowercase().as_slice() {
            b"lib-name" | b"lib-ver" => Reply::OK,
            _ => return Err(format!("ERR Unrecognized option '{}'", shown(attribute))),
        },
        (b"info" | b"list", []) => Reply::text(line(client)),
        (what @ (b"id" | b"getname" | b"setname" | b"setinfo" | b"info" | b"list"), _) => {
            return Err(wrong_count(&format!("client|{}", String::from_utf8_lossy(what))));
        }
        (what, _) => return Err(format!("ERR unknown subcommand '{}'. Try CLIENT ID.", shown(what))),
    };
    Ok(Effect::Reply(reply))
}

fn line(client: &Client) -> String {
    format!(
        "id={} name={} db=0 resp={} order={}\n",
        client.id,
        client.name.escape_ascii(),
        match client.version {
            Version::Resp2 => 2,
            Version::Resp3 => 3,
        },
        name_of(client.order),
    )
}

fn named(name: &[u8]) -> Result<Vec<u8>, String> {
    if name.len() > 256 || name.iter().any(|byte| !(b'!'..=b'~').contains(byte)) {
        return Err("ERR Client names cannot contain spaces, newlines or special characters.".into());
    }
    Ok(name.to_vec())
}

/// `SELECT index`. Only database 0 exists.
pub(super) fn select(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    match i32::try_from(integer(words[1])?) {
        Ok(0) => Ok(Effect::Reply(Reply::OK)),
        Ok(_) => Err("ERR DB index is out of range".into()),
        Err(_) => Err(format!("ERR value is out of range, value must between {} and {}", i32::MIN, i32::MAX)),
    }
}

/// The arguments that `SESSION ORDER` accepts.
const ORDERS: [(&str, Order); 3] =
    [("causal", Order::Causal), ("forced", Order::Forced), ("immediate", Order::Immediate)];

fn name_of(order: Order) -> &'static str {
    ORDERS.iter().find(|(_, other)| *other == order).map_or("", |(name, _)| name)
}

/// `SESSION GET` returns this connection's token, and `SESSION SET token` merges in another session's token.
/// `SESSION ORDER name` sets the order of later commands; without a name it returns the current order.
pub(super) fn session(words: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    match (words[1].to_ascii_lowercase().as_slice(), &words[2..]) {
        (b"get", []) => Ok(Effect::Deferred(|client| Reply::text(client.token.to_string()))),
        (b"set", [text]) => {
            let text = std::str::from_utf8(text).map_err(|_| "ERR session token: it is not text")?;
            let token: Token = text.parse().map_err(|error| format!("ERR {error}"))?;
            if !client.merge_token(&token) {
                return Err("ERR session token: it belongs to another store than this connection's session".into());
            }
            Ok(Effect::Reply(Reply::OK))
        }
        (b"order", []) => Ok(Effect::Reply(Reply::Simple(name_of(client.order)))),
        (b"order", [name]) => {
            let found = ORDERS.iter().find(|(other, _)| name.eq_ignore_ascii_case(other.as_bytes()));
            let &(_, order) = found.ok_or_else(|| {
                format!("ERR SESSION ORDER: '{}' is unknown; use causal, forced or immediate", shown(name))
            })?;
            client.order = order;
            Ok(Effect::Reply(Reply::OK))
        }
        _ => Err("ERR syntax error: SESSION GET, SESSION SET token, or SESSION ORDER [causal|forced|immediate]".into()),
    }
}

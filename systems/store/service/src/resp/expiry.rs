//! SET with its options, and the EXPIRE commands.

use std::time::{SystemTime, UNIX_EPOCH};

use rumormill_store_protocol::Op;
use rumormill_store_protocol::apps::kv::{Deadline, ExpireIf, Put, Update};

use super::client::Client;
use super::commands::{Effect, SYNTAX_ERROR, integer, own, shown, update};
use super::results::Format;

/// The unit of an expiry argument: milliseconds per unit, and whether the value is an absolute Unix time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Unit(i64, bool);

pub(super) const EX: Unit = Unit(1_000, false);
pub(super) const PX: Unit = Unit(1, false);
pub(super) const EXAT: Unit = Unit(1_000, true);
pub(super) const PXAT: Unit = Unit(1, true);

/// Parses the expiry argument of the command `name`, rejecting values below `least`.
fn deadline(name: &[u8], Unit(scale, is_absolute): Unit, word: &[u8], least: i64) -> Result<Deadline, String> {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64);
    match Some(integer(word)?).filter(|number| *number >= least).and_then(|number| number.checked_mul(scale)) {
        Some(ms) if is_absolute => Ok(Deadline::At(ms)),
        Some(ms) if ms.checked_add(now()).is_some() => Ok(Deadline::After(ms)),
        _ => Err(format!("ERR invalid expire time in '{}' command", shown(name).to_lowercase())),
    }
}

/// `SET key value [NX | XX] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]`.
pub(super) fn set(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    let (key, value) = (own(words[1]), own(words[2]));
    if words.len() == 3 {
        return Ok(Effect::Ask { op: Op::Update(Update::Set([(key, value)].into())), format: Format::Logged });
    }
    let (mut put, mut expiry, mut options) = (Put::new(key, value), None, words[3..].iter());
    while let Some(option) = options.next() {
        let unit = match option.to_ascii_lowercase().as_slice() {
            name @ (b"nx" | b"xx") if put.if_exists.is_none_or(|exists| exists == (name == b"xx")) => {
                put.if_exists = Some(name == b"xx");
                continue;
            }
            b"get" => {
                put.get = true;
                continue;
            }
            b"keepttl" if expiry.is_none() => {
                put.keep_deadline = true;
                continue;
            }
            b"ex" => EX,
            b"px" => PX,
            b"exat" => EXAT,
            b"pxat" => PXAT,
            _ => return Err(SYNTAX_ERROR.into()),
        };
        let is_compatible = !put.keep_deadline && expiry.is_none_or(|(other, _)| other == unit);
        expiry = Some((unit, *options.next().filter(|_| is_compatible).ok_or(SYNTAX_ERROR)?));
    }
    put.deadline = expiry.map(|(unit, word)| deadline(words[0], unit, word, 1)).transpose()?;
    Ok(ask(put, Format::Plain))
}

/// `SETEX key seconds value` and `PSETEX`.
pub(super) fn setex(words: &[&[u8]], unit: Unit) -> Result<Effect, String> {
    let mut put = Put::new(own(words[1]), own(words[3]));
    put.deadline = Some(deadline(words[0], unit, words[2], 1)?);
    Ok(ask(put, Format::Plain))
}

/// `SETNX key value`.
pub(super) fn setnx(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    let mut put = Put::new(own(words[1]), own(words[2]));
    put.if_exists = Some(false);
    Ok(ask(put, Format::Flag))
}

fn ask(put: Put, format: Format) -> Effect {
    let format = if put.is_conditional() { format } else { Format::Logged };
    Effect::Ask { op: Op::Update(Update::Put(Box::new(put))), format }
}

/// `EXPIRE key seconds [NX | XX | GT | LT]`, `PEXPIRE`, `EXPIREAT` and `PEXPIREAT`.
pub(super) fn expire(words: &[&[u8]], unit: Unit) -> Result<Effect, String> {
    const OPTIONS: [&[u8]; 4] = [b"nx", b"xx", b"gt", b"lt"];
    let is_known = |word: &&[u8]| OPTIONS.iter().any(|name| word.eq_ignore_ascii_case(name));
    if let Some(unknown) = words[3..].iter().find(|word| !is_known(word)) {
        return Err(format!("ERR Unsupported option {}", shown(unknown)));
    }
    let [nx, xx, gt, lt] = OPTIONS.map(|name| words[3..].iter().any(|word| word.eq_ignore_ascii_case(name)));
    if nx && (xx || gt || lt) {
        return Err("ERR NX and XX, GT or LT options at the same time are not compatible".into());
    }
    if gt && lt {
        return Err("ERR GT and LT options at the same time are not compatible".into());
    }
    let only = ExpireIf { has_deadline: (nx || xx).then_some(xx), is_later: (gt || lt).then_some(gt) };
    update(Update::Expire { key: own(words[1]), deadline: deadline(words[0], unit, words[2], i64::MIN)?, only })
}

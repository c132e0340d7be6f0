//! Fuzzes the decoding of store state parts, as read from disk or from a snapshot.

use rumormill_core::Rng;
use rumormill_store_protocol::apps::Bundle;
use rumormill_store_protocol::{Application, CallId, Changed, HlcTimestamp, Op, SessionId, Workload};

/// A dedicated session for generated updates, so that their timestamps cannot collide with restored updates.
const SESSION: SessionId = SessionId(0x70_6172_7473 << 80);

/// Restores a store state from length-prefixed input fields, read as alternating part keys and values. Each length is
/// one byte, and keys may repeat.
///
/// # Panics
/// When the state does not round-trip through its parts, or querying or compacting it panics.
pub fn parts(bytes: &[u8]) {
    let mut state = Bundle::default();
    let (mut rest, mut changed) = (bytes, Changed::default());
    while let (Some(key), Some(value)) = (take(&mut rest), take(&mut rest)) {
        // Skip invalid parts.
        let _ = state.restore(key, value);
    }
    assert_eq!(rebuilt(&state).digest(), state.digest());
    let mut rng = Rng::new(bytes.len() as u64);
    for nth in 1..20 {
        let stamp = HlcTimestamp { time: nth << 24, call: CallId { session: SESSION, number: nth } };
        match Bundle::draw(&mut rng, SESSION, nth, 0.7, 0..5) {
            Op::Update(update) => drop(state.update(stamp, &update, &mut changed)),
            Op::Query(query) => drop(state.query(&query)),
        }
    }
    let seen = state.digest();
    for watermark in [1 << 20, 1 << 27, u64::MAX] {
        state.compact(watermark, &mut changed);
        assert_eq!(state.digest(), seen, "compaction must not change the visible state");
        assert_eq!(rebuilt(&state).digest(), seen);
    }
}

fn rebuilt(state: &Bundle) -> Bundle {
    let (mut rebuilt, mut after) = (Bundle::default(), None);
    while let Some(key) = state.next_part(after.as_deref()) {
        let value = state.part(&key).unwrap_or_default();
        if let Err(error) = rebuilt.restore(&key, &value) {
            panic!("the part {key:02x?} of a state is refused: {error}");
        }
        after = Some(key);
    }
    rebuilt
}

/// Takes a field with a one-byte length prefix.
fn take<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (&length, bytes) = rest.split_first()?;
    let (taken, left) = bytes.split_at_checked(length.into())?;
    *rest = left;
    Some(taken)
}

/// Returns the seed corpus: the serialized parts of the store states that small workloads produce.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    (1..=6).map(sample).collect()
}

fn sample(seed: u64) -> Vec<u8> {
    let (mut rng, mut state, mut changed) = (Rng::new(seed), Bundle::default(), Changed::default());
    let commands = ["set x 5", "hset h f 1", "hincrby h f 2", "hdel h f", "sadd h m", "srem h m", "del x", "incr n"];
    for nth in 1..12 {
        let session = SessionId(u128::from(seed));
        let stamp = HlcTimestamp { time: (1 + rng.below(20)) << 24, call: CallId { session, number: nth } };
        let typed = rng.choose(&commands).and_then(|command| Bundle::parse(command));
        let drawn = Bundle::draw(&mut rng, session, nth + 1, 1.0, 0..4);
        for op in [typed, Some(drawn)].into_iter().flatten() {
            if let Op::Update(update) = op {
                state.update(stamp, &update, &mut changed);
            }
        }
    }
    state.compact(seed << 25, &mut changed);
    let (mut bytes, mut after) = (Vec::new(), None);
    while let Some(key) = state.next_part(after.as_deref()) {
        let value = state.part(&key).unwrap_or_default();
        for field in [&key, &value] {
            // The length prefix is one byte.
            let short = &field[..field.len().min(255)];
            bytes.push(short.len() as u8);
            bytes.extend(short);
        }
        after = Some(key);
    }
    bytes
}

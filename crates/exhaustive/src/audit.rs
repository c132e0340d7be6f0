//! Looks for states that have one key but differ, which would make the search unsound.
//!
//! Random walks keep the actual values of the states. Whenever a key has occurred before, the step and the properties
//! are also evaluated on the value from then.

use std::collections::BTreeMap;

use rumormill_core::dynamic::Dynamic;
use rumormill_core::property::{Property, Rule};
use rumormill_core::{Instant, Rng};
use rumormill_sim::monitor::checked;

use crate::ExhaustiveError;
use crate::model::{Model, SAMPLES};
use crate::properties::Locals;
use crate::step::{Action, Choice, Local, Status};

/// The probabilities of the draws in this file.
mod odds {
    /// A walk delivers a message.
    pub const DELIVERY: f64 = 0.8;
    /// No duplicate of it stays in flight.
    pub const CONSUMED: f64 = 0.9;
    /// A walk makes a call.
    pub const CALL: f64 = 0.5;
    /// A walk takes a crash that it has drawn.
    pub const CRASH: f64 = 0.2;
}

/// The number of walks.
const WALKS: u64 = 60;

/// That number if a field is known to be skipped.
const SUSPICIOUS_WALKS: u64 = 2_000;
const WALK_STEPS: usize = 50;

/// No further walk begins once the different states have keys of this many bytes.
const BYTES_MAX: usize = 4 << 20;

pub(crate) fn audit(model: &Model<'_>, is_over: &dyn Fn() -> bool) -> Result<(), ExhaustiveError> {
    if model.is_remote {
        return Ok(());
    }
    let identity = (model.identify)(&model.new_state(1, 0)).map_err(ExhaustiveError::Unidentified)?;
    let mut first_values = BTreeMap::new();
    let walks = if identity.incomplete.is_some() { SUSPICIOUS_WALKS } else { WALKS };
    for seed in 0..walks {
        walk(model, &mut Rng::new(seed), &mut first_values)?;
        if is_over() || first_values.keys().map(Vec::len).sum::<usize>() > BYTES_MAX {
            break;
        }
    }
    Ok(())
}

fn walk(model: &Model<'_>, rng: &mut Rng, first_values: &mut BTreeMap<Vec<u8>, Local>) -> Result<(), ExhaustiveError> {
    let mut locals = (1..=model.settings.peers).map(|peer| model.unstarted(peer)).collect::<Result<Vec<_>, _>>()?;
    let mut in_flight = Vec::<(usize, Action)>::new();
    let mut calls = 0;
    let mut keys = Vec::from_iter(locals.iter().map(|local| local.rest.key()));
    first_values.extend(keys.iter().cloned().zip(locals.iter().map(|local| model.copy(local))));
    for step in 0..WALK_STEPS {
        let peer = if step < locals.len() { step } else { rng.below(locals.len() as u64) as usize };
        let message = rng.below(in_flight.len().max(1) as u64) as usize;
        let is_up = |peer: usize| locals[peer].rest.status == Status::Up;
        let (peer, action) = match in_flight.get(message) {
            Some((to, _)) if step >= locals.len() && is_up(*to) && rng.chance(odds::DELIVERY) => {
                if rng.chance(odds::CONSUMED) { in_flight.swap_remove(message) } else { in_flight[message].clone() }
            }
            _ if is_up(peer) && model.roles[peer].takes_calls && rng.chance(odds::CALL) => {
                calls += 1;
                let Some(text) = model.draw(calls - 1, rng.below(SAMPLES as u64) as usize) else { continue };
                (peer, Action::Request { text, is_planned: false })
            }
            _ => match rng.choose(&model.own_actions(&locals[peer].rest)) {
                Some(action) if !matches!(action, Action::Crash) || rng.chance(odds::CRASH) => (peer, action.clone()),
                _ => continue,
            },
        };
        let choice = Choice { sample: rng.below(SAMPLES as u64) as usize, ..Choice::default() };
        let (mut after, output) = model.step(&locals[peer], &action, &choice, 0)?;
        let (twin, twin_output) = model.step(&first_values[&keys[peer]], &action, &choice, 0)?;
        if (after.rest.key(), output.key()) != (twin.rest.key(), twin_output.key()) {
            let difference = format!("behave differently when it {}", action.describe(&locals[peer].rest));
            return Err(ExhaustiveError::MergedStates { peer: peer + 1, difference });
        }
        if output.panic.is_some() {
            break;
        }
        after.rest.flush(if output.waits { after.rest.pending.len() } else { 0 });
        let deliveries =
            output.sends.into_iter().map(|(to, message)| (to as usize - 1, Action::Deliver(after.rest.peer, message)));
        in_flight.extend(deliveries);
        keys[peer] = after.rest.key();
        first_values.entry(keys[peer].clone()).or_insert_with(|| model.copy(&after));
        locals[peer] = after;
        let actual = Locals::from_iter(&locals);
        let twins = Locals::from_iter(keys.iter().map(|key| &first_values[key]));
        for property in &model.properties {
            if evaluate(model, property, &actual, peer) != evaluate(model, property, &twins, peer) {
                let difference = format!("differ for the property {}", property.name);
                return Err(ExhaustiveError::MergedStates { peer: peer + 1, difference });
            }
        }
    }
    Ok(())
}

/// Returns whether a property holds, and the key of the state that it then has.
fn evaluate(
    model: &Model<'_>,
    property: &Property<Dynamic>,
    locals: &Locals<'_>,
    peer: usize,
) -> (bool, Option<Vec<u8>>) {
    let world = model.world(locals, Instant::ZERO);
    let mut key = None;
    let result = checked(|| match (&property.rule, world.peer(peer as u32 + 1).filter(|peer| peer.is_up)) {
        (Rule::Each(check), Some(peer)) => check(&peer),
        (Rule::Always(check) | Rule::Eventually(check), _) => check(&world),
        (Rule::Incremental(invariant), Some(peer)) => {
            let mut invariant = invariant.fork();
            invariant.check(&peer, &world).map(|()| key = invariant.key())
        }
        _ => Ok(()),
    });
    (result.is_ok(), key)
}

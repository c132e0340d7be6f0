//! Compares the checkers with a brute-force search on small random histories.

use std::collections::BTreeMap;

use rumormill_core::Rng;

use super::super::*;

type State = BTreeMap<Datum, Datum>;

/// Executes an operation on a single copy. Returns its result, or `None` if it cannot succeed.
fn execute(model: Model, state: &mut State, f: &str, argument: &Datum) -> Option<Datum> {
    if f == "txn" {
        let step = |step: &Datum| {
            let [f, key, value] = step.items().unwrap() else { unreachable!() };
            let stored = state.entry(key.clone()).or_default();
            match f.text().unwrap() {
                "r" | "read" => return Datum::list([f.clone(), key.clone(), stored.clone()]),
                "w" | "write" => *stored = value.clone(),
                _ => *stored = Datum::list(stored.items().unwrap().iter().chain([value]).cloned()),
            }
            step.clone()
        };
        return Some(Datum::list(argument.items().unwrap().iter().map(step)));
    }
    let (key, value) = if model == Model::Kv { argument.pair().unwrap() } else { (&Datum::Nil, argument) };
    let stored = state.entry(key.clone()).or_default();
    let (from, to) = match f {
        "read" if model == Model::Counter => return Some(stored.int().unwrap_or(0).into()),
        "add" if model == Model::Counter => (stored.clone(), (stored.int().unwrap_or(0) + value.int().unwrap()).into()),
        "add" => (stored.clone(), Datum::list(stored.items().unwrap().iter().chain([value]).cloned())),
        "read" | "get" => return Some(stored.clone()),
        "write" | "put" => (stored.clone(), value.clone()),
        "append" => (stored.clone(), (stored.text().unwrap_or("").to_string() + value.text().unwrap()).as_str().into()),
        "cas" => value.pair().map(|(from, to)| (from.clone(), to.clone())).unwrap(),
        "acquire" => (Datum::Nil, 1.into()),
        _ => (1.into(), Datum::Nil),
    };
    (*stored == from).then(|| *stored = to)?;
    Some(argument.clone())
}

/// Simulates three clients of a store that sometimes uses stale state, loses a reply, or reports a false failure.
pub(super) fn random_history(name: &str, seed: u64) -> History {
    let model: Model = name.parse().unwrap();
    let (mut rng, mut history, mut states) = (Rng::new(seed), History::default(), vec![State::new()]);
    let mut results = BTreeMap::new();
    for id in 0..22 {
        let process = rng.below(3) as i64;
        if let Some(result) = results.remove(&process) {
            let outcome = match (&result, rng.below(20)) {
                (_, 0 | 1) => Outcome::Info,
                (None, _) | (_, 2) => Outcome::Fail,
                _ => Outcome::Ok,
            };
            history.complete(process, outcome, result.unwrap_or_default(), 0);
        } else if let Some(operation) = history.in_flight(process) {
            let mut state = if rng.chance(0.3) { rng.choose(&states) } else { states.last() }.unwrap().clone();
            results.insert(process, execute(model, &mut state, &operation.f, &operation.argument));
            states.push(state);
        } else {
            let call: Datum = serde_json::from_str(model.draw(&mut rng, id).split_once(' ').unwrap().1).unwrap();
            history.invoke(process, call.get("f").unwrap().text().unwrap(), call.get("value").unwrap().clone(), 0);
        }
    }
    history
}

/// Returns whether the successful operations, plus any subset of the indeterminate ones, have a legal serial order.
fn has_order(model: Model, state: &State, rest: &[&Operation], is_real_time: bool) -> bool {
    let can_be_next = |index: usize| {
        let (next, mut state, mut rest) = (rest[index], state.clone(), rest.to_vec());
        rest.remove(index);
        let is_overtaking = rest.iter().any(|other| other.acknowledged().is_some_and(|end| end < next.invoked));
        let result = execute(model, &mut state, &next.f, &next.argument);
        !(is_real_time && is_overtaking)
            && result.is_some_and(|result| next.outcome == Outcome::Info || result == next.result)
            && has_order(model, &state, &rest, is_real_time)
    };
    rest.iter().all(|operation| operation.outcome == Outcome::Info) || (0..rest.len()).any(can_be_next)
}

/// Like `has_order`, but a transaction may read any earlier state, unless a key that it writes has changed since.
fn has_snapshots(model: Model, states: &[State], rest: &[&Operation]) -> bool {
    let latest = states.last().unwrap();
    let can_be_next = |index: usize| {
        let mut rest = rest.to_vec();
        let next = rest.remove(index);
        let steps = next.argument.items().unwrap().iter().map(|step| step.items().unwrap());
        let written = Vec::from_iter(steps.filter(|step| step[0].text() != Some("r")).map(|step| &step[1]));
        let value = |state: &State, key: &Datum| state.get(key).cloned().unwrap_or_default();
        let fits = |snapshot: &State| {
            let result = execute(model, &mut snapshot.clone(), "txn", &next.argument).unwrap();
            (next.outcome == Outcome::Info || result == next.result)
                && written.iter().all(|key| value(snapshot, key) == value(latest, key))
        };
        let mut after = latest.clone();
        execute(model, &mut after, "txn", &next.argument);
        states.iter().any(fits) && has_snapshots(model, &[states, &[after]].concat(), &rest)
    };
    rest.iter().all(|operation| operation.outcome == Outcome::Info) || (0..rest.len()).any(can_be_next)
}

/// Returns a history of a single copy, whose concurrent transactions take effect at any time before they complete.
fn serial_history(seed: u64, clients: u64, txns: u64) -> History {
    let (mut rng, mut history, mut state) = (Rng::new(seed), History::default(), State::new());
    let mut results = BTreeMap::new();
    for id in 0..3 * txns {
        let process = rng.below(clients) as i64;
        if let Some(result) = results.remove(&process) {
            history.complete(process, Outcome::Ok, result, 0);
        } else if let Some(operation) = history.in_flight(process) {
            results.insert(process, execute(Model::RwRegister, &mut state, "txn", &operation.argument).unwrap());
        } else {
            let steps = (0..=rng.below(4)).map(|step| {
                let value = Datum::Int((4 * id + step) as i64);
                let (f, value) = if rng.chance(0.5) { ("r", Datum::Nil) } else { ("w", value) };
                Datum::list([f.into(), Datum::Int((id / 100 + rng.below(8)) as i64), value])
            });
            history.invoke(process, "txn", Datum::list(steps), 0);
        }
    }
    history
}

#[test]
fn an_order_of_the_writes_is_found_in_long_concurrent_histories() {
    for level in ["strict-serializable", "serializable", "snapshot-isolation", "strong-snapshot-isolation"] {
        let checker: Checker = format!("rw-register {level}").parse().unwrap();
        for (clients, txns) in [(5, 2_000), (20, 2_000)] {
            let analysis = checker.check(&serial_history(1, clients, txns)).unwrap();
            assert_eq!(analysis.is_valid(), Some(true), "{level}, {clients} clients: {analysis:?}");
        }
    }
}

#[test]
fn the_checkers_agree_with_brute_force() {
    let (strict, seeds) = ("strict-serializable", rumormill_test_kit::scaled(150, 2_000));
    let linear = ["cas-register", "register", "multi-register", "kv", "mutex"].map(|name| (name, strict));
    let levels = [strict, "serializable", "snapshot-isolation"];
    let txns = levels.into_iter().flat_map(|level| [("list-append", level), ("rw-register", level)]);
    for (name, level) in linear.into_iter().chain(txns) {
        let checker: Checker = format!("{name} {level}").parse().unwrap();
        let is_valid = |history: &History| {
            let operations: Vec<_> = history.operations.iter().filter(|it| it.outcome != Outcome::Fail).collect();
            if level == "snapshot-isolation" {
                return has_snapshots(checker.model, &[State::new()], &operations);
            }
            has_order(checker.model, &State::new(), &operations, level == strict)
        };
        let mut invalid = 0;
        for seed in 0..seeds {
            let history = random_history(name, seed);
            let analysis = checker.check(&history).unwrap();
            let (is_reported, exists) = (!analysis.anomalies.is_empty(), !is_valid(&history));
            assert!(is_reported == exists, "{name} {level}, seed {seed}: {analysis:?}\n{}", history.to_edn());
            invalid += u64::from(is_reported);
            if linear.contains(&(name, level)) && !exists {
                // With the search disabled, the necessary conditions alone must not report a false anomaly.
                let unsearched = Checker { limit_scale: 0, ..checker.clone() }.check(&history).unwrap();
                assert!(unsearched.anomalies.is_empty(), "{name}, seed {seed}: {unsearched:?}\n{}", history.to_edn());
            }
        }
        assert!((seeds / 100..seeds * 9 / 10).contains(&invalid), "{name} {level}: {invalid} of {seeds} are invalid");
    }
}

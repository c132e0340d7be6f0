//! Converts Starlark values to Rust data, with errors that name the expected type.

use rumormill_core::plan::{Churn, Conditions, Disk, Fault, Peers, Regions, Timed};
use rumormill_core::property::Gap;
use rumormill_core::{Duration, Topology};
use starlark::values::dict::DictRef;
use starlark::values::list_or_tuple::UnpackListOrTuple;
use starlark::values::{UnpackValue, Value};

use super::data::{Data, Datum, Parts, Stop};
use crate::units::span;
use crate::{Kind, Parameter};

const REGIONS_MAX: usize = 100;

/// Maximum number of parameters, and of entries in a list of strings.
const ENTRIES_MAX: usize = 1_000;

/// The alternative values to explore for each parameter.
pub(crate) type Alternatives = Vec<(String, Vec<serde_json::Value>)>;

/// Reads a peer selection: the result of a selection function, a peer's number, a host's name, or a list of those.
pub(super) fn peers(value: Value<'_>) -> anyhow::Result<Peers> {
    if let Some(Data(Datum::Peers(peers))) = Data::from_value(value) {
        return Ok(peers);
    }
    let list = UnpackListOrTuple::<Value<'_>>::unpack_value(value).ok().flatten();
    match list {
        Some(list) => numbers(&list.items),
        None => numbers(&[value]),
    }
}

/// Reads the numbers of peers, and the names of hosts.
pub(super) fn numbers(values: &[Value<'_>]) -> anyhow::Result<Peers> {
    let number = |value: &Value<'_>| match (value.unpack_str(), i64::unpack_value(*value).ok().flatten()) {
        (Some(name), _) => super::hosts::stand_in(name),
        (_, Some(number)) => {
            let number = u32::try_from(number).ok().filter(|&number| number > 0);
            number.ok_or_else(|| anyhow::anyhow!("peers are numbered from 1"))
        }
        _ => anyhow::bail!("expected peers, as in 3, [1, 2], all_peers() or share(0, 0.5), not {}", describe(*value)),
    };
    Ok(Peers::Numbers(values.iter().map(number).collect::<anyhow::Result<_>>()?))
}

/// Reads the groups of a partition: peer selections, or the result of `halves()`.
pub(super) fn groups(values: &[Value<'_>]) -> anyhow::Result<Vec<Peers>> {
    let mut groups = Vec::new();
    for value in values {
        match Data::from_value(*value) {
            Some(Data(Datum::Groups(more))) => groups.extend(more),
            _ => groups.push(peers(*value)?),
        }
    }
    anyhow::ensure!(!groups.is_empty(), "a partition needs at least one group, as in partition(halves())");
    Ok(groups)
}

/// Reads link conditions: any network settings except a latency model.
pub(super) fn conditions(value: Value<'_>) -> anyhow::Result<Conditions> {
    let Some(Data(Datum::Network(parts))) = Data::from_value(value) else {
        anyhow::bail!("expected conditions such as loss(0.3) + delay(\"50ms\"), not {}", describe(value));
    };
    anyhow::ensure!(parts.latency.is_none(), "a latency applies to the whole run; on a link use delay(\"50ms\")");
    Ok(parts.conditions())
}

/// Reads a table of one-way latencies between named regions, such as `{("eu", "us"): "40ms", ...}`.
pub(super) fn regions(value: Value<'_>, jitter: f64) -> anyhow::Result<Regions> {
    anyhow::ensure!((0.0..=10.0).contains(&jitter), "jitter {jitter} is not between 0 and 10");
    let expected = || anyhow::anyhow!("regions must be a dict such as {{(\"eu\", \"us\"): \"40ms\", ...}}");
    let table = DictRef::from_value(value).ok_or_else(expected)?;
    let mut entries: Vec<(String, String, Duration)> = Vec::new();
    let mut names: Vec<String> = Vec::new();
    for (pair, text) in table.iter() {
        let pair = <(String, String)>::unpack_value(pair).ok().flatten().ok_or_else(expected)?;
        let text = text.unpack_str().ok_or_else(expected)?;
        for name in [&pair.0, &pair.1] {
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        anyhow::ensure!(names.len() <= REGIONS_MAX, "there are more than {REGIONS_MAX} regions");
        entries.push((pair.0, pair.1, span(text).map_err(anyhow::Error::msg)?));
    }
    let mut latency = vec![None; names.len() * names.len()];
    let place = |name: &str| names.iter().position(|known| known == name).unwrap_or(0);
    for (one, other, span) in &entries {
        latency[place(one) * names.len() + place(other)] = Some(*span);
    }
    for one in 0..names.len() {
        for other in 0..names.len() {
            let back = latency[other * names.len() + one];
            let there = &mut latency[one * names.len() + other];
            *there = there.or(back);
            anyhow::ensure!(there.is_some(), "the latency from {} to {} is missing", names[one], names[other]);
        }
    }
    anyhow::ensure!(!names.is_empty(), "regions is empty");
    Ok(Regions { latency: latency.into_iter().flatten().collect(), names, jitter })
}

pub(super) fn network(value: Value<'_>) -> anyhow::Result<Parts> {
    match Data::from_value(value) {
        Some(Data(Datum::Network(parts))) => Ok(parts),
        _ => anyhow::bail!(
            "expected a network such as latency(constant = \"10ms\") + loss(0.01), not {}",
            describe(value)
        ),
    }
}

pub(super) fn topology(value: Value<'_>) -> anyhow::Result<Topology> {
    match Data::from_value(value) {
        Some(Data(Datum::Topology(topology))) => Ok(topology),
        _ => anyhow::bail!("expected full(), regular_graph(8), ring(2) or grid(), not {}", describe(value)),
    }
}

pub(super) fn disk(value: Value<'_>) -> anyhow::Result<Disk> {
    match Data::from_value(value) {
        Some(Data(Datum::Disk(disk))) => Ok(disk),
        _ => anyhow::bail!("expected a disk such as disk(\"1ms\"), not {}", describe(value)),
    }
}

pub(super) fn churn(value: Value<'_>) -> anyhow::Result<Churn> {
    match Data::from_value(value) {
        Some(Data(Datum::Churn(churn))) => Ok(churn),
        _ => anyhow::bail!(
            "expected churn(up = ..., down = ..., until = ...) or absences([...]), not {}",
            describe(value)
        ),
    }
}

/// Reads a list of timed faults, omitting any nemesis of zero duration.
pub(super) fn faults(value: Value<'_>) -> anyhow::Result<Vec<Timed>> {
    let list = UnpackListOrTuple::<Value<'_>>::unpack_value(value).ok().flatten();
    let list = list.ok_or_else(|| anyhow::anyhow!("expected a list of faults, not {}", describe(value)))?;
    let timed = list.items.into_iter().map(|value| match Data::from_value(value) {
        Some(Data(Datum::Timed(timed))) => Ok(timed),
        _ => anyhow::bail!("expected at(\"3s\", ...) in the list of faults, not {}", describe(value)),
    });
    let mut faults = timed.collect::<anyhow::Result<Vec<_>>>()?.concat();
    faults.retain(|timed| !matches!(&timed.fault, Fault::Nemesis(nemesis) if nemesis.duration.is_zero()));
    Ok(faults)
}

pub(super) fn seed(value: Option<Value<'_>>) -> anyhow::Result<Option<u64>> {
    let Some(value) = value.filter(|value| !value.is_none()) else { return Ok(None) };
    let seed = u64::unpack_value(value).ok().flatten();
    seed.map(Some).ok_or_else(|| anyhow::anyhow!("seed must be a non-negative integer, not {}", describe(value)))
}

/// Reads `explore`, which lists the parameter values that successive seeds cycle through.
pub(super) fn explore(value: Option<Value<'_>>, parameters: &[Parameter]) -> anyhow::Result<Alternatives> {
    let Some(value) = value.filter(|value| !value.is_none()) else { return Ok(Vec::new()) };
    let serde_json::Value::Object(table) = value.to_json_value()? else {
        anyhow::bail!("explore must be a dict such as {{\"peers\": [3, 5]}}, not {}", describe(value));
    };
    let mut all = Vec::new();
    for (name, values) in table {
        let parameter = parameters.iter().find(|parameter| parameter.name == name);
        let parameter =
            parameter.ok_or_else(|| anyhow::anyhow!("explore: there is no parameter {name}; declare it"))?;
        let values = if let serde_json::Value::Array(values) = values { values } else { vec![values] };
        for value in &values {
            parameter.read(value).map_err(|problem| anyhow::anyhow!("explore: {problem}"))?;
        }
        anyhow::ensure!(!values.is_empty(), "explore: the list for {name} is empty; give it a value");
        all.push((name, values));
    }
    all.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(all)
}

/// Reads the `allow` argument: gaps in testing, such as having no clients, that do not make a search inconclusive.
pub(super) fn allow(value: Option<Value<'_>>) -> anyhow::Result<Vec<Gap>> {
    let named = |name: &String| {
        Gap::ALL.iter().copied().find(|gap| gap.name() == name).ok_or_else(|| {
            let names: Vec<_> = Gap::ALL.iter().map(|gap| gap.name()).collect();
            anyhow::anyhow!("allow: there is no gap {name:?}; choose from {}", names.join(", "))
        })
    };
    strings("allow", value)?.iter().map(named).collect()
}

pub(super) fn stop(value: Value<'_>) -> anyhow::Result<Stop> {
    match Data::from_value(value) {
        Some(Data(Datum::Stop(stop))) => Ok(stop),
        _ => anyhow::bail!("expected targets_met(within = \"60s\") or time_limit(\"60s\"), not {}", describe(value)),
    }
}

/// Reads the parameter declarations. They must include `peers`, unless that follows from the protocol's hosts.
pub(super) fn parameters(value: Option<Value<'_>>, protocol: Value<'_>) -> anyhow::Result<Vec<Parameter>> {
    let value = value.unwrap_or_else(Value::new_none);
    let list = if value.is_none() { Some(Vec::new()) } else { items(value) };
    let list = list.ok_or_else(|| anyhow::anyhow!("parameters must be a list, not {}", describe(value)))?;
    let mut parameters: Vec<Parameter> = Vec::new();
    for value in list {
        let Some(Data(Datum::Parameter(parameter))) = Data::from_value(value) else {
            anyhow::bail!("expected count(...), expression(...) or the like in parameters, not {}", describe(value));
        };
        let twice = parameters.iter().any(|known| known.name == parameter.name);
        anyhow::ensure!(!twice, "the parameter {} is declared twice", parameter.name);
        parameters.push(parameter);
    }
    let hosts = super::programs::host_names(protocol).len();
    if hosts > 0 && parameters.iter().all(|one| one.name != "peers") {
        let peers = super::functions::declared(Kind::Count, "peers", hosts.into(), "The number of hosts");
        parameters.insert(0, Parameter { min: Some(hosts as f64), max: Some(hosts as f64), ..peers });
    }
    let counted = parameters.iter().any(|one| one.name == "peers" && one.kind == Kind::Count);
    anyhow::ensure!(counted, "an experiment needs the parameter count(\"peers\", 10, min = 1) in its parameters");
    Ok(parameters)
}

/// Reads a list of strings; a missing value is an empty list.
pub(super) fn strings(name: &str, value: Option<Value<'_>>) -> anyhow::Result<Vec<String>> {
    let Some(value) = value.filter(|value| !value.is_none()) else { return Ok(Vec::new()) };
    let list =
        items(value).ok_or_else(|| anyhow::anyhow!("{name} must be a list of strings, not {}", describe(value)))?;
    let text = |value: Value<'_>| value.unpack_str().map(String::from);
    list.into_iter().map(text).collect::<Option<_>>().ok_or_else(|| anyhow::anyhow!("{name} must be a list of strings"))
}

/// Reads `fixed`, and marks the parameters that it names.
pub(super) fn fixed(value: Option<Value<'_>>, parameters: &mut [Parameter]) -> anyhow::Result<()> {
    for name in strings("fixed", value)? {
        match parameters.iter_mut().find(|parameter| parameter.name == name) {
            Some(parameter) => parameter.is_fixed = true,
            None => anyhow::bail!("fixed: \"{name}\" is not a declared parameter"),
        }
    }
    Ok(())
}

/// Reads `watch`, which gives some of the parameters one value each.
pub(super) fn watch(value: Option<Value<'_>>, parameters: &[Parameter]) -> anyhow::Result<crate::Values> {
    let Some(value) = value.filter(|value| !value.is_none()) else { return Ok(crate::Values::new()) };
    let Ok(serde_json::Value::Object(values)) = value.to_json_value() else {
        anyhow::bail!("watch must be a dictionary such as {{\"messages\": \"30\"}}, not {}", describe(value));
    };
    for (name, value) in &values {
        let parameter = parameters.iter().find(|parameter| parameter.name == *name);
        let parameter = parameter.ok_or_else(|| anyhow::anyhow!("watch: \"{name}\" is not a declared parameter"))?;
        parameter.read(value).map_err(|problem| anyhow::anyhow!("watch: {problem}"))?;
    }
    Ok(values.into_iter().collect())
}

pub(super) fn items<'v>(value: Value<'v>) -> Option<Vec<Value<'v>>> {
    let list = UnpackListOrTuple::<Value<'v>>::unpack_value(value).ok().flatten()?;
    if list.items.len() <= ENTRIES_MAX { Some(list.items) } else { None }
}

pub(super) fn is_function(value: Value<'_>) -> bool {
    value.get_type() == "function"
}

/// Describes a value for an error message.
pub(super) fn describe(value: Value<'_>) -> String {
    match Data::from_value(value) {
        Some(data) => data.0.describe().into(),
        None => {
            let shown: String = value.to_repr().chars().take(40).collect();
            format!("{} {shown}", value.get_type())
        }
    }
}

/// Reads a parameter's raw value, which is later interpreted according to the parameter's declaration.
pub(super) fn parameter_value(value: Value<'_>) -> anyhow::Result<rumormill_core::Value> {
    use rumormill_core::Value as Raw;
    Ok(match value.to_json_value()? {
        serde_json::Value::Bool(flag) => Raw::Flag(flag),
        serde_json::Value::String(text) => Raw::Text(text),
        serde_json::Value::Number(number) => match number.as_u64() {
            Some(count) => Raw::Count(count),
            None => Raw::Number(number.as_f64().unwrap_or_default()),
        },
        serde_json::Value::Array(values) => {
            let counts: Option<Vec<u64>> = values.iter().map(serde_json::Value::as_u64).collect();
            Raw::PerPeer(counts.ok_or_else(|| anyhow::anyhow!("expected a whole number for each peer"))?.into())
        }
        _ => anyhow::bail!("expected a number, a string, True or False, not {}", describe(value)),
    })
}

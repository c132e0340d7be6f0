//! The built-in functions of experiment files, in addition to Starlark's own.

use rumormill_core::plan::{Churn, Disk, DiskFate, DiskFault, Fault, Latency, Peers, Timed};
use rumormill_core::{Duration, MAX_PEERS, Parameters, Topology};
use serde_json::Value as Json;
use starlark::collections::SmallMap;
use starlark::environment::GlobalsBuilder;
use starlark::starlark_module;
use starlark::values::Value;
use starlark::values::float::UnpackFloat;
use starlark::values::list_or_tuple::UnpackListOrTuple;
use starlark::values::tuple::UnpackTuple;

use super::data::{Data, Datum, LatencyPart, Parts, Stop};
use super::read;
use crate::units::{rate, span};
use crate::{Kind, Parameter};

/// The functions that declare parameters.
#[starlark_module]
pub(super) fn parameters(builder: &mut GlobalsBuilder) {
    /// Declares an integer parameter.
    fn count<'v>(
        name: &str,
        default: Value<'v>,
        #[starlark(require = named)] min: Option<i64>,
        #[starlark(require = named)] max: Option<i64>,
        #[starlark(require = named, default = "")] help: &str,
    ) -> anyhow::Result<Data> {
        // A run needs at least one peer, and no mode supports more peers than the simulator.
        let (least, most) = if name == "peers" { (Some(1), Some(i64::from(MAX_PEERS))) } else { (None, None) };
        let bounds = (min.max(least).map(|min| min as f64), max.or(most).map(|max| max as f64));
        parameter(Kind::Count, name, json(default)?, bounds, help)
    }

    /// Declares a floating-point parameter.
    fn number<'v>(
        name: &str,
        default: Value<'v>,
        #[starlark(require = named)] min: Option<UnpackFloat>,
        #[starlark(require = named)] max: Option<UnpackFloat>,
        #[starlark(require = named, default = "")] help: &str,
    ) -> anyhow::Result<Data> {
        parameter(Kind::Number, name, json(default)?, (min.map(|min| min.0), max.map(|max| max.0)), help)
    }

    /// Declares a boolean parameter.
    fn flag(name: &str, default: bool, #[starlark(require = named, default = "")] help: &str) -> anyhow::Result<Data> {
        parameter(Kind::Flag, name, Json::Bool(default), (None, None), help)
    }

    /// Declares a string parameter.
    fn text(name: &str, default: &str, #[starlark(require = named, default = "")] help: &str) -> anyhow::Result<Data> {
        parameter(Kind::Text, name, default.into(), (None, None), help)
    }

    /// Declares a parameter whose value is one of several strings.
    fn choice(
        name: &str,
        default: &str,
        #[starlark(require = named)] choices: UnpackListOrTuple<String>,
        #[starlark(require = named, default = "")] help: &str,
    ) -> anyhow::Result<Data> {
        let parameter = Parameter { choices: choices.items, ..declared(Kind::Choice, name, default.into(), help) };
        checked(parameter)
    }

    /// Declares a duration parameter.
    fn span(
        name: &str,
        default: &str,
        #[starlark(require = named)] min: Option<&str>,
        #[starlark(require = named)] max: Option<&str>,
        #[starlark(require = named, default = "")] help: &str,
    ) -> anyhow::Result<Data> {
        let seconds = |bound: Option<&str>| bound.map(|text| time(text).map(|span| span.as_secs_f64())).transpose();
        parameter(Kind::Span, name, default.into(), (seconds(min)?, seconds(max)?), help)
    }

    /// Declares a per-peer number, computed from `peerid`.
    fn expression(
        name: &str,
        default: &str,
        #[starlark(require = named)] variables: Option<UnpackListOrTuple<String>>,
        #[starlark(require = named, default = "")] help: &str,
    ) -> anyhow::Result<Data> {
        let variables = match variables {
            Some(variables) => variables.items,
            None => vec!["peerid".to_string()],
        };
        checked(Parameter { variables, ..declared(Kind::Expression, name, default.into(), help) })
    }
}

/// The functions that describe network, disk and topology.
#[starlark_module]
pub(super) fn world(builder: &mut GlobalsBuilder) {
    /// The latency model. Takes exactly one of `constant`, `uniform`, `lognormal`, `matrix` and `regions`.
    fn latency<'v>(
        #[starlark(require = named)] constant: Option<&str>,
        #[starlark(require = named)] uniform: Option<(&str, &str)>,
        #[starlark(require = named)] lognormal: Option<(&str, &str, UnpackFloat)>,
        #[starlark(require = named)] matrix: Option<&str>,
        #[starlark(require = named)] unit: Option<&str>,
        #[starlark(require = named)] regions: Option<Value<'v>>,
        #[starlark(require = named, default = UnpackFloat(0.0))] jitter: UnpackFloat,
    ) -> anyhow::Result<Data> {
        anyhow::ensure!(unit.is_none() || matrix.is_some(), "only a matrix has a unit");
        let unknown = |name| anyhow::anyhow!("unknown unit {name:?}; write \"us\", \"ms\" or \"s\"");
        let unit = unit.map(|name| crate::matrix::Unit::named(name).ok_or_else(|| unknown(name))).transpose()?;
        let part = match (constant, uniform, lognormal, matrix, regions) {
            (Some(constant), None, None, None, None) => LatencyPart::Given(Latency::Constant(time(constant)?)),
            (None, Some((min, max)), None, None, None) => {
                let (min, max) = (time(min)?, time(max)?);
                anyhow::ensure!(min <= max, "the minimum latency is greater than the maximum");
                LatencyPart::Given(Latency::Uniform { min, max })
            }
            (None, None, Some((min, median, sigma)), None, None) => {
                anyhow::ensure!((0.0..=10.0).contains(&sigma.0), "sigma {} is not between 0 and 10", sigma.0);
                let (min, median) = (time(min)?, time(median)?);
                LatencyPart::Given(Latency::LogNormal { min, median, sigma: sigma.0 })
            }
            (None, None, None, Some(file), None) => LatencyPart::File(file.into(), unit),
            (None, None, None, None, Some(regions)) => {
                LatencyPart::Given(Latency::Regions(read::regions(regions, jitter.0)?.into()))
            }
            _ => anyhow::bail!("latency takes one of constant, uniform, lognormal, matrix and regions"),
        };
        Ok(network(Parts { latency: Some(part), ..Parts::default() }))
    }

    /// Messages are lost with this probability.
    fn loss(p: UnpackFloat) -> anyhow::Result<Data> {
        Ok(network(Parts { loss: Some(probability("loss", p.0)?), ..Parts::default() }))
    }

    /// Messages arrive twice with this probability.
    fn duplicate(p: UnpackFloat) -> anyhow::Result<Data> {
        Ok(network(Parts { duplication: Some(probability("duplicate", p.0)?), ..Parts::default() }))
    }

    /// Messages are delayed by up to `by` with this probability.
    fn reorder(p: UnpackFloat, by: &str) -> anyhow::Result<Data> {
        let reordering = Some((probability("reorder", p.0)?, time(by)?));
        Ok(network(Parts { reordering, ..Parts::default() }))
    }

    /// Adds a fixed delay to every message.
    fn delay(by: &str) -> anyhow::Result<Data> {
        Ok(network(Parts { delay: Some(time(by)?), ..Parts::default() }))
    }

    /// The bandwidth of each link.
    fn bandwidth(rate: &str) -> anyhow::Result<Data> {
        let bandwidth = Some(self::rate(rate).map_err(anyhow::Error::msg)?);
        Ok(network(Parts { bandwidth, ..Parts::default() }))
    }

    /// Each peer's upload bandwidth, shared by all its links.
    fn upload(rate: &str) -> anyhow::Result<Data> {
        let upload = Some(self::rate(rate).map_err(anyhow::Error::msg)?);
        Ok(network(Parts { upload, ..Parts::default() }))
    }

    /// The disk model: its latency, and the probability that unsynced writes survive a crash.
    fn disk(
        latency: &str,
        #[starlark(default = UnpackFloat(0.5))] keeps_unsynced: UnpackFloat,
    ) -> anyhow::Result<Data> {
        let keeps_unsynced = probability("keeps_unsynced", keeps_unsynced.0)?;
        Ok(Data(Datum::Disk(Disk { latency: time(latency)?, keeps_unsynced })))
    }

    /// A complete graph.
    fn full() -> anyhow::Result<Data> {
        Ok(Data(Datum::Topology(Topology::Full)))
    }

    /// A random graph in which each peer has exactly this many neighbors.
    fn regular_graph(degree: u32) -> anyhow::Result<Data> {
        anyhow::ensure!((2..=1_000).contains(&degree), "degree {degree} is not between 2 and 1000");
        Ok(Data(Datum::Topology(Topology::Regular { degree })))
    }

    /// A random graph in which each peer has at most this many neighbors.
    fn random_graph(degree: u32) -> anyhow::Result<Data> {
        anyhow::ensure!((2..=1_000).contains(&degree), "degree {degree} is not between 2 and 1000");
        Ok(Data(Datum::Topology(Topology::Random { degree })))
    }

    /// A ring in which each peer has `reach` neighbors on either side.
    fn ring(#[starlark(default = 1)] reach: u32) -> anyhow::Result<Data> {
        anyhow::ensure!((1..=500).contains(&reach), "reach {reach} is not between 1 and 500");
        Ok(Data(Datum::Topology(Topology::Ring { reach })))
    }

    /// A rectangular grid in which each peer's neighbors are left, right, above and below.
    fn grid() -> anyhow::Result<Data> {
        Ok(Data(Datum::Topology(Topology::Grid)))
    }
}

/// The functions that select peers.
#[starlark_module]
pub(super) fn peers(builder: &mut GlobalsBuilder) {
    fn all_peers() -> anyhow::Result<Data> {
        Ok(Data(Datum::Peers(Peers::All)))
    }

    /// The peers with these 1-based numbers, or the hosts with these names.
    fn peers<'v>(#[starlark(args)] numbers: UnpackTuple<Value<'v>>) -> anyhow::Result<Data> {
        Ok(Data(Datum::Peers(read::numbers(&numbers.items)?)))
    }

    /// The peers between two fractions of the peer list.
    fn share(start: UnpackFloat, end: UnpackFloat) -> anyhow::Result<Data> {
        let (from, to) = (probability("share", start.0)?, probability("share", end.0)?);
        anyhow::ensure!(from <= to, "the share's start {from} is after its end {to}");
        Ok(Data(Datum::Peers(Peers::Share { from, to })))
    }

    /// The first and second half of the peers, as the groups of a partition.
    fn halves() -> anyhow::Result<Data> {
        let half = |from, to| Peers::Share { from, to };
        Ok(Data(Datum::Groups(vec![half(0.0, 0.5), half(0.5, 1.0)])))
    }

    /// Selects `count` peers using the run's seed; the same `draw` selects the same peers.
    fn random_peers(count: u32, #[starlark(default = 0)] draw: u32) -> anyhow::Result<Data> {
        Ok(Data(Datum::Peers(Peers::Random { count, draw })))
    }
}

/// The functions that describe faults.
#[starlark_module]
pub(super) fn faults(builder: &mut GlobalsBuilder) {
    /// Schedules a fault at a time.
    fn at<'v>(time: &str, fault: Value<'v>) -> anyhow::Result<Data> {
        let Some(Data(Datum::Fault(faults))) = Data::from_value(fault) else {
            anyhow::bail!("at() takes a fault such as crash(1) or heal(), not {}", read::describe(fault));
        };
        Ok(Data(Datum::Timed(timed(self::time(time)?, faults))))
    }

    /// Messages between different groups are lost.
    fn partition<'v>(#[starlark(args)] groups: UnpackTuple<Value<'v>>) -> anyhow::Result<Data> {
        let groups = read::groups(&groups.items)?;
        fault(Fault::Partition { groups })
    }

    /// Messages from `senders` to `receivers` are lost.
    fn cut<'v>(
        senders: Value<'v>,
        receivers: Value<'v>,
        #[starlark(default = false)] both: bool,
    ) -> anyhow::Result<Data> {
        fault(Fault::Cut { from: read::peers(senders)?, to: read::peers(receivers)?, both })
    }

    /// Ends every partition, cut and link condition.
    fn heal() -> anyhow::Result<Data> {
        fault(Fault::Heal)
    }

    /// Sets the conditions of the links from `senders` to `receivers`, or clears them if none are given.
    fn link<'v>(senders: Value<'v>, receivers: Value<'v>, conditions: Option<Value<'v>>) -> anyhow::Result<Data> {
        let conditions = conditions.filter(|value| !value.is_none()).map(read::conditions).transpose()?;
        fault(Fault::Link { from: read::peers(senders)?, to: read::peers(receivers)?, conditions })
    }

    /// Sets the conditions of all links that have none of their own.
    fn conditions<'v>(network: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Conditions(read::conditions(network)?))
    }

    /// The peers stop abruptly.
    fn crash<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Crash { peers: read::peers(peers)? })
    }

    /// Crashed peers boot again. With another `command`, hosts that are up shut down first.
    fn restart<'v>(
        peers: Value<'v>,
        #[starlark(default = "kept")] disk: &str,
        #[starlark(require = named)] command: Option<Value<'v>>,
    ) -> anyhow::Result<Data> {
        let peers = read::peers(peers)?;
        let restart = Fault::Restart { peers: peers.clone(), disk: fate(disk)? };
        let Some(command) = command.map(super::hosts::words).transpose()? else { return fault(restart) };
        Ok(Data(Datum::Fault(vec![
            Fault::SetCommand { peers: peers.clone(), command },
            Fault::Shutdown { peers },
            restart,
        ])))
    }

    /// The peers' processes are killed, and lose no write.
    fn kill<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Kill { peers: read::peers(peers)? })
    }

    /// The peers shut down gracefully.
    fn shutdown<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Shutdown { peers: read::peers(peers)? })
    }

    /// Copies the peers' disks.
    fn copy_disk<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::Copy })
    }

    /// The peers crash, and their disks are replaced with the last copies.
    fn roll_back_disk<'v>(peers: Value<'v>, #[starlark(default = true)] detected: bool) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::RollBack { detected } })
    }

    /// The peers crash and lose their last durable commits.
    fn lose_tail<'v>(peers: Value<'v>, #[starlark(default = 1)] commits: u32) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::LoseTail { commits } })
    }

    /// The peers crash and lose the last of their writes that are not yet durable.
    fn lose_pending<'v>(peers: Value<'v>, #[starlark(default = 1)] writes: u32) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::LosePending { writes } })
    }

    /// The peers crash, and one record on each disk is truncated.
    fn corrupt_record<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::Corrupt })
    }

    /// Fills the peers' disks, so that a write stops the peer.
    fn fill_disk<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::Fill })
    }

    /// Ends `fill_disk`.
    fn free_disk<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Disk { peers: read::peers(peers)?, fault: DiskFault::Free })
    }

    /// Freezes the peers.
    fn pause<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Pause { peers: read::peers(peers)? })
    }

    /// Resumes paused peers.
    fn resume<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Resume { peers: read::peers(peers)? })
    }

    /// The peers take `by` to handle each message and timer.
    fn slow<'v>(peers: Value<'v>, by: &str) -> anyhow::Result<Data> {
        fault(Fault::Slow { peers: read::peers(peers)?, by: time(by)? })
    }

    /// The peers' clocks jump by `offset`, which may be negative, and then drift by `drift_ppm`.
    fn clock<'v>(
        peers: Value<'v>,
        #[starlark(default = "0")] offset: &str,
        #[starlark(default = 0)] drift_ppm: i32,
    ) -> anyhow::Result<Data> {
        let (sign, offset) = offset.trim().strip_prefix('-').map_or((1, offset), |offset| (-1, offset));
        let offset_ns = sign * i64::try_from(time(offset)?.as_nanos())?;
        anyhow::ensure!(drift_ppm.unsigned_abs() <= 500_000, "drift_ppm {drift_ppm} is not between -500000 and 500000");
        fault(Fault::Clock { peers: read::peers(peers)?, offset_ns, drift_ppm })
    }

    /// The peers boot at this time instead of at the start of the run.
    fn join<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Join { peers: read::peers(peers)? })
    }

    /// Sends the peers a protocol-specific request.
    fn request<'v>(peers: Value<'v>, text: &str) -> anyhow::Result<Data> {
        anyhow::ensure!(!text.trim().is_empty(), "the request is empty");
        fault(Fault::Request { peers: read::peers(peers)?, text: text.into() })
    }

    /// Changes parameter values during the run.
    fn set<'v>(#[starlark(kwargs)] values: SmallMap<String, Value<'v>>) -> anyhow::Result<Data> {
        anyhow::ensure!(!values.is_empty(), "set() needs a parameter, as in set(messages = 5)");
        let values = values.into_iter().map(|(name, value)| {
            let read = read::parameter_value(value);
            Ok((name.clone(), read.map_err(|why| anyhow::anyhow!("set(): {name}: {why}"))?))
        });
        fault(Fault::Set { parameters: Parameters(values.collect::<anyhow::Result<_>>()?) })
    }

    /// Peers leave and rejoin, with exponentially distributed uptimes and downtimes of these means.
    fn churn<'v>(
        #[starlark(require = named)] up: &str,
        #[starlark(require = named)] down: &str,
        #[starlark(require = named)] until: &str,
        #[starlark(require = named)] peers: Option<Value<'v>>,
        #[starlark(require = named, default = "kept")] disk: &str,
    ) -> anyhow::Result<Data> {
        let (mean_up, mean_down, until) = (time(up)?, time(down)?, time(until)?);
        anyhow::ensure!(!mean_up.is_zero() && !mean_down.is_zero(), "up and down must be longer than 0");
        let peers = peers.map_or(Ok(Peers::All), read::peers)?;
        Ok(Data(Datum::Churn(Churn::Exponential { mean_up, mean_down, peers, disk: fate(disk)?, until })))
    }

    /// Churn with an explicit list of absences: (peer, from, to).
    fn absences(
        absences: UnpackListOrTuple<(u32, String, String)>,
        #[starlark(require = named, default = "kept")] disk: &str,
    ) -> anyhow::Result<Data> {
        let read = absences.items.iter().map(|(peer, from, to)| {
            let (from, to) = (time(from)?, time(to)?);
            anyhow::ensure!(*peer > 0 && from < to, "an absence of peer {peer} ends before it begins");
            Ok((*peer, from, to))
        });
        let absences = read.collect::<anyhow::Result<Vec<_>>>()?;
        Ok(Data(Datum::Churn(Churn::Schedule { absences, disk: fate(disk)? })))
    }

    /// Selects every property of the protocol.
    fn all_properties() -> anyhow::Result<Vec<String>> {
        Ok(vec![crate::ALL_PROPERTIES.into()])
    }

    /// The run ends when every target is met and every peer is done, or after `within`.
    fn targets_met(#[starlark(default = "60s")] within: &str) -> anyhow::Result<Data> {
        Ok(Data(Datum::Stop(Stop::TargetsMet(limit(within)?))))
    }

    /// The run ends after this time.
    fn time_limit(after: &str) -> anyhow::Result<Data> {
        Ok(Data(Datum::Stop(Stop::TimeLimit(limit(after)?))))
    }
}

fn parameter(
    kind: Kind,
    name: &str,
    default: Json,
    (min, max): (Option<f64>, Option<f64>),
    help: &str,
) -> anyhow::Result<Data> {
    checked(Parameter { min, max, ..declared(kind, name, default, help) })
}

pub(super) fn declared(kind: Kind, name: &str, default: Json, help: &str) -> Parameter {
    let (name, help) = (name.to_string(), help.to_string());
    Parameter {
        name,
        kind,
        default,
        help,
        min: None,
        max: None,
        choices: Vec::new(),
        variables: Vec::new(),
        is_fixed: false,
    }
}

/// Checks that the parameter's name is valid on a command line, and that its default is an allowed value.
fn checked(parameter: Parameter) -> anyhow::Result<Data> {
    let name = &parameter.name;
    let plain = name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_');
    let begins = name.bytes().next().is_some_and(|byte| byte.is_ascii_lowercase());
    anyhow::ensure!(
        plain && begins && name.len() <= 40,
        "\"{name}\" is not a valid parameter name: use a to z, 0 to 9 and _, beginning with a letter"
    );
    parameter.read(&parameter.default).map_err(|problem| anyhow::anyhow!("the default of {problem}"))?;
    Ok(Data(Datum::Parameter(parameter)))
}

fn json(value: Value<'_>) -> anyhow::Result<Json> {
    value.to_json_value()
}

fn network(parts: Parts) -> Data {
    Data(Datum::Network(parts))
}

pub(super) fn fault(fault: Fault) -> anyhow::Result<Data> {
    Ok(Data(Datum::Fault(vec![fault])))
}

pub(super) fn timed(at: Duration, faults: Vec<Fault>) -> Vec<Timed> {
    faults.into_iter().map(|fault| Timed { at, fault }).collect()
}

fn fate(disk: &str) -> anyhow::Result<DiskFate> {
    match disk {
        "kept" => Ok(DiskFate::Kept),
        "lost" => Ok(DiskFate::Lost),
        other => anyhow::bail!("disk must be \"kept\" or \"lost\", not \"{other}\""),
    }
}

pub(super) fn time(text: &str) -> anyhow::Result<Duration> {
    span(text).map_err(anyhow::Error::msg)
}

pub(super) fn limit(text: &str) -> anyhow::Result<Duration> {
    let limit = time(text)?;
    anyhow::ensure!(!limit.is_zero(), "the time limit must be longer than 0");
    Ok(limit)
}

fn probability(name: &str, p: f64) -> anyhow::Result<f64> {
    anyhow::ensure!((0.0..=1.0).contains(&p), "{name} {p} is not between 0 and 1");
    Ok(p)
}

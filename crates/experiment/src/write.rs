//! Saves a counterexample as an experiment file with the run's exact settings.

use std::fmt::Write;
use std::time::Duration;

use rumormill_core::plan::{
    Churn, Conditions, DiskFate, DiskFault, Fault, Intercept, Latency, Messages, Peers, Strike, Timed, Trigger,
};
use rumormill_core::property::Gap;
use rumormill_core::{Topology, Value};
use serde_json::Value as Json;

use super::{Experiment, Kind, Parameter, Program, Reach, Setup, Values};

/// The topic of every file that is written here.
const SAVED_TOPIC: &str = "Saved runs";

/// The text of an experiment file, and of its latency matrix, if any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// The experiment file.
    pub text: String,
    /// The name and text of a matrix file to save in the same directory.
    pub matrix: Option<(String, String)>,
}

impl Experiment {
    /// Whether the file was saved from a run. Its plan is then complete, and gets no defaults.
    #[must_use]
    pub fn is_saved_run(&self) -> bool {
        self.source.contains(SAVED_TOPIC) && self.topic() == SAVED_TOPIC
    }

    /// Formats this experiment as a file, with `values` as its defaults and with the topology, plan and stop condition
    /// of `setup` as literals. `head` becomes a leading comment, and `stem` is the matrix file's base name.
    /// `seed` becomes the file's default seed.
    #[must_use]
    pub fn write(&self, head: &str, stem: &str, values: &Values, setup: &Setup, seed: Option<u64>) -> Written {
        let mut text: String =
            head.lines().map(|line| format!("# {}\n", rumormill_core::escape::terminal(line))).collect();
        let mut matrix = None;
        let mut file = |csv: String| {
            let name = format!("{stem}.csv");
            let call = format!("latency(matrix = {}, unit = \"ms\")", quote(&name));
            matrix = Some((name, csv));
            call
        };
        let latency = match &setup.plan.network.latency {
            Latency::Matrix(matrix) => file(crate::matrix::write(matrix, &[])),
            Latency::Sites { names, matrix } => file(crate::matrix::write(matrix, names)),
            other => latency(other),
        };
        text += "\nexperiment(\n";
        let mut field = |name: &str, value: &str| _ = writeln!(text, "    {name} = {value},");
        field("title", &quote(&self.title));
        if !self.about.is_empty() {
            field("about", &quote(&self.about));
        }
        field("topic", &quote(SAVED_TOPIC));
        field("protocol", &quote(&self.protocol));
        if let Some(seed) = seed {
            field("seed", &seed.to_string());
        }
        let parameters =
            self.parameters.iter().map(|one| parameter(one, values.get(&one.name).unwrap_or(&one.default)));
        field("parameters", &list(parameters));
        let fixed = self.fixed_by_saving(setup);
        if !fixed.is_empty() {
            field("fixed", &format!("[{}]", fixed.join(", ")));
        }
        let conditions = parts(&setup.plan.network.conditions);
        field("network", &if conditions.is_empty() { latency } else { format!("{latency} + {conditions}") });
        field("topology", &topology(setup.topology));
        let disk = setup.plan.disk;
        field("disk", &format!("disk({}, keeps_unsynced = {:?})", span(disk.latency), disk.keeps_unsynced));
        let hosts = Program::named_by(&self.source).map(|program| program.host_names()).unwrap_or_default();
        field("faults", &list(setup.plan.schedule().into_iter().map(|it| timed(it, &hosts))));
        if let Some(churn) = &setup.plan.churn {
            field("churn", &self::churn(churn, &hosts));
        }
        let limit = span(setup.stop.time_limit);
        field(
            "stop",
            &if setup.stop.targets_met {
                format!("targets_met(within = {limit})")
            } else {
                format!("time_limit({limit})")
            },
        );
        if self.check == [crate::ALL_PROPERTIES] {
            field("check", "all_properties()");
        } else {
            field("check", &format!("[{}]", self.check.iter().map(|name| quote(name)).collect::<Vec<_>>().join(", ")));
        }
        let mut allowed = self.allowed_gaps();
        if setup.plan.final_reads().is_some_and(|reads| !reads.is_required) && !allowed.contains(&Gap::NoRecovery) {
            allowed.push(Gap::NoRecovery);
        }
        if !allowed.is_empty() {
            field(
                "allow",
                &format!("[{}]", allowed.iter().map(|gap| quote(gap.name())).collect::<Vec<_>>().join(", ")),
            );
        }
        field(
            "modes",
            &format!("[{}]", self.modes.iter().map(|mode| quote(mode.name())).collect::<Vec<_>>().join(", ")),
        );
        text += ")\n";
        Written { text, matrix }
    }

    /// Returns the quoted names of the parameters that lose their effect once the plan is written as literals.
    fn fixed_by_saving(&self, setup: &Setup) -> Vec<String> {
        let mut names = Vec::new();
        for parameter in &self.parameters {
            if parameter.name != "peers" && self.reach_of(&setup.parameters, parameter) != Reach::Protocol {
                names.push(quote(&parameter.name));
            }
        }
        names
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    let items: String = items.map(|item| format!("        {item},\n")).collect();
    if items.is_empty() { "[]".into() } else { format!("[\n{items}    ]") }
}

pub(crate) fn quote(text: &str) -> String {
    let mut quoted = String::from("\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            control if control.is_control() => _ = write!(quoted, "\\x{:02x}", u32::from(control) & 0xff),
            plain => quoted.push(plain),
        }
    }
    quoted + "\""
}

pub(crate) fn span(span: Duration) -> String {
    quote(&humantime::format_duration(span).to_string())
}

fn parameter(parameter: &Parameter, value: &Json) -> String {
    let typed = match value {
        Json::String(text) => text.clone(),
        other => other.to_string(),
    };
    let (function, default) = match parameter.kind {
        Kind::Count => ("count", typed.replace(['_', ' '], "")),
        Kind::Number => ("number", typed),
        Kind::Flag => {
            let yes = matches!(typed.to_ascii_lowercase().as_str(), "true" | "yes" | "on" | "1");
            ("flag", if yes { "True" } else { "False" }.into())
        }
        Kind::Text => ("text", quote(&typed)),
        Kind::Choice => ("choice", quote(&typed)),
        Kind::Span => ("span", quote(&typed)),
        Kind::Expression => ("expression", quote(&typed)),
    };
    let mut call = format!("{function}({}, {default}", quote(&parameter.name));
    let bound = |bound: f64| match parameter.kind {
        Kind::Span => span(Duration::from_secs_f64(bound)),
        Kind::Count => format!("{bound:.0}"),
        _ => format!("{bound:?}"),
    };
    for (name, limit) in [("min", parameter.min), ("max", parameter.max)] {
        if let Some(limit) = limit {
            _ = write!(call, ", {name} = {}", bound(limit));
        }
    }
    for (name, texts) in [("choices", &parameter.choices), ("variables", &parameter.variables)] {
        if !texts.is_empty() {
            _ = write!(call, ", {name} = [{}]", texts.iter().map(|text| quote(text)).collect::<Vec<_>>().join(", "));
        }
    }
    if !parameter.help.is_empty() {
        _ = write!(call, ", help = {}", quote(&parameter.help));
    }
    call + ")"
}

fn latency(latency: &Latency) -> String {
    match latency {
        Latency::Constant(constant) => format!("latency(constant = {})", span(*constant)),
        Latency::Uniform { min, max } => format!("latency(uniform = ({}, {}))", span(*min), span(*max)),
        Latency::LogNormal { min, median, sigma } => {
            format!("latency(lognormal = ({}, {}, {sigma:?}))", span(*min), span(*median))
        }
        Latency::Regions(regions) => {
            let count = regions.names.len();
            let pairs = regions.latency.iter().enumerate().map(|(place, latency)| {
                let (one, other) = (&regions.names[place / count], &regions.names[place % count]);
                format!("({}, {}): {}", quote(one), quote(other), span(*latency))
            });
            let pairs = pairs.collect::<Vec<_>>().join(", ");
            format!("latency(regions = {{{pairs}}}, jitter = {:?})", regions.jitter)
        }
        other => unreachable!("{other:?} is written to a separate file or is unknown"),
    }
}

/// Formats link conditions as function calls joined by `+`. Returns an empty string for a fault-free link.
fn parts(conditions: &Conditions) -> String {
    let mut parts = Vec::new();
    if conditions.loss > 0.0 {
        parts.push(format!("loss({:?})", conditions.loss));
    }
    if conditions.duplication > 0.0 {
        parts.push(format!("duplicate({:?})", conditions.duplication));
    }
    if conditions.reordering > 0.0 {
        parts.push(format!("reorder({:?}, by = {})", conditions.reordering, span(conditions.reordering_by)));
    }
    if !conditions.delay.is_zero() {
        parts.push(format!("delay({})", span(conditions.delay)));
    }
    parts.extend(conditions.bandwidth.map(|bits| format!("bandwidth(\"{bits}bit\")")));
    parts.extend(conditions.upload.map(|bits| format!("upload(\"{bits}bit\")")));
    parts.join(" + ")
}

/// Like `parts`, but returns `loss(0)` instead of an empty string.
fn parts_or_no_loss(conditions: &Conditions) -> String {
    let parts = parts(conditions);
    if parts.is_empty() { "loss(0)".into() } else { parts }
}

fn topology(topology: Topology) -> String {
    match topology {
        Topology::Random { degree } => format!("random_graph({})", degree.max(2)),
        Topology::Regular { degree } => format!("regular_graph({})", degree.max(2)),
        Topology::Ring { reach } => format!("ring({})", reach.max(1)),
        Topology::Grid => "grid()".into(),
        _ => "full()".into(),
    }
}

fn timed(timed: &Timed, hosts: &[String]) -> String {
    format!("at({}, {})", span(timed.at), fault(&timed.fault, hosts))
}

fn fault(fault: &Fault, hosts: &[String]) -> String {
    let named = |selection| peers(selection, hosts);
    match fault {
        Fault::Partition { groups } => {
            format!("partition({})", groups.iter().map(named).collect::<Vec<_>>().join(", "))
        }
        Fault::Cut { from, to, both } => {
            format!("cut({}, {}, both = {})", named(from), named(to), if *both { "True" } else { "False" })
        }
        Fault::Link { from, to, conditions: None } => format!("link({}, {}, None)", named(from), named(to)),
        Fault::Link { from, to, conditions: Some(holds) } => {
            format!("link({}, {}, {})", named(from), named(to), parts_or_no_loss(holds))
        }
        Fault::Conditions(holds) => format!("conditions({})", parts_or_no_loss(holds)),
        Fault::Crash { peers } | Fault::Kill { peers } => format!("{}({})", fault.name(), named(peers)),
        Fault::Restart { peers, disk } => format!("restart({}, disk = {})", named(peers), fate(*disk)),
        Fault::Disk { peers, fault: DiskFault::RollBack { detected: false } } => {
            format!("roll_back_disk({}, detected = False)", named(peers))
        }
        Fault::Disk { peers, fault: DiskFault::LoseTail { commits } } => {
            format!("lose_tail({}, commits = {commits})", named(peers))
        }
        Fault::Disk { peers, fault: DiskFault::LosePending { writes } } => {
            format!("lose_pending({}, writes = {writes})", named(peers))
        }
        Fault::Reseed { peers, seed } => format!("reseed({}, {seed})", named(peers)),
        Fault::Shutdown { peers }
        | Fault::Disk { peers, .. }
        | Fault::ResetConnections { peers }
        | Fault::ForgetConnections { peers }
        | Fault::Recreate { peers } => format!("{}({})", fault.name(), named(peers)),
        Fault::Pause { peers } => format!("pause({})", named(peers)),
        Fault::Resume { peers } => format!("resume({})", named(peers)),
        Fault::Slow { peers, by } => format!("slow({}, {})", named(peers), span(*by)),
        Fault::Clock { peers, offset_ns, drift_ppm } => {
            let sign = if *offset_ns < 0 { "-" } else { "" };
            let offset = humantime::format_duration(Duration::from_nanos(offset_ns.unsigned_abs()));
            format!("clock({}, \"{sign}{offset}\", {drift_ppm})", named(peers))
        }
        Fault::Nat { peers, kind, timeout } => {
            format!("nat({}, {}, timeout = {})", named(peers), quote(kind.name()), span(*timeout))
        }
        Fault::Sessions { timeout } => format!("sessions(timeout = {})", span(*timeout)),
        Fault::FaultPoint { peers, name } => format!("fault_point({}, {})", quote(name), named(peers)),
        Fault::Join { peers } => format!("join({})", named(peers)),
        Fault::Request { peers, text } => format!("request({}, {})", named(peers), quote(text)),
        Fault::Set { parameters } => {
            let changes = parameters.0.iter().map(|(name, value)| format!("{name} = {}", change(value)));
            format!("set({})", changes.collect::<Vec<_>>().join(", "))
        }
        Fault::Intercept { messages: Messages { from, to, kind }, action } => {
            let kind = kind.as_ref().map(|kind| format!(", kind = {}", quote(kind))).unwrap_or_default();
            let length = match action {
                Intercept::DelayNext(length)
                | Intercept::DuplicateNext(length)
                | Intercept::DropFor(length)
                | Intercept::HoldFor(length) => format!(", {}", span(*length)),
                _ => String::new(),
            };
            format!("{}(messages({}, {}{kind}){length})", fault.name(), named(from), named(to))
        }
        Fault::When { trigger, peers, nth, faults } => {
            let trigger = match trigger {
                Trigger::BeforeSend(kind) => format!("before_send({})", kind.as_deref().map(quote).unwrap_or_default()),
                Trigger::Reached(point) => format!("reached({})", quote(point)),
                Trigger::Entered(state) => format!("entered({})", quote(state)),
                _ => "after_write()".into(),
            };
            let faults: String = faults.iter().map(|timed| format!("{}, ", self::timed(timed, hosts))).collect();
            format!("when({trigger}, {faults}peers = {}, nth = {nth})", named(peers))
        }
        Fault::Nemesis(nemesis) => format!(
            "nemesis({}, settle = {}, kinds = [{}], peers = {}{}, lose_disks = {}, requests = [{}])",
            span(nemesis.duration),
            span(nemesis.settle),
            nemesis.kinds.iter().map(|kind| quote(kind.name())).collect::<Vec<_>>().join(", "),
            named(&nemesis.peers),
            nemesis.down_max.map(|most| format!(", down_max = {most}")).unwrap_or_default(),
            named(&nemesis.lose_disks),
            nemesis.requests.iter().map(|text| quote(text)).collect::<Vec<_>>().join(", "),
        ),
        Fault::Clients(clients) => {
            let (count, duration, timeout) = (clients.count, span(clients.duration), span(clients.timeout));
            format!("clients({count}, {duration}, timeout = {timeout}, peers = {})", named(&clients.peers))
        }
        Fault::FinalReads(reads) => {
            format!("final_reads(within = {}, peers = {})", span(reads.within), named(&reads.peers))
        }
        Fault::FileSystem(model) => format!("file_system({})", quote(model.name())),
        Fault::HostFormat(version) => format!("host_format({version})"),
        Fault::FirstStart(start) => format!("first_start({})", quote(start.name())),
        Fault::Stress(stress) => format!("stress({})", quote(stress.name())),
        Fault::Retime(timing) => format!("retime({})", timing.0),
        Fault::Convergence(time) => format!("convergence({})", span(*time)),
        Fault::SharedStart { until, seeds } => format!("shared_start({}, seeds = {seeds})", span(*until)),
        Fault::AwaitReady { peers } => format!("await_ready({})", named(peers)),
        Fault::Strike { peers, site, strike } => {
            let extent = match strike {
                Strike::FlipBit(place) | Strike::Truncate(place) => format!(", place = {place}"),
                _ => strike.length().map(|length| format!(", during = {}", span(length))).unwrap_or_default(),
            };
            format!("strike({}, {}, {}{extent})", named(peers), quote(site), quote(strike.name()))
        }
        Fault::SetCommand { peers, command } => {
            format!("set_command({}, {})", named(peers), crate::program::literal(&command.clone().into()))
        }
        Fault::EventLimit { events } => format!("event_limit({events})"),
        _ => format!("{}()", fault.name()),
    }
}

/// Formats a parameter's new value for a `set()` fault.
fn change(value: &Value) -> String {
    match value {
        Value::Count(count) => count.to_string(),
        Value::Number(number) => format!("{number:?}"),
        Value::Flag(flag) => if *flag { "True" } else { "False" }.into(),
        Value::Text(text) => quote(text),
        Value::Span(length) => span(*length),
        Value::PerPeer(each) => match each.first() {
            Some(first) if each.iter().all(|count| count == first) => quote(&first.to_string()),
            _ => format!("[{}]", each.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")),
        },
        other => quote(&other.to_string()),
    }
}

fn churn(churn: &Churn, hosts: &[String]) -> String {
    match churn {
        Churn::Exponential { mean_up, mean_down, peers, disk, until } => {
            let (up, down, until) = (span(*mean_up), span(*mean_down), span(*until));
            let (peers, disk) = (self::peers(peers, hosts), fate(*disk));
            format!("churn(up = {up}, down = {down}, until = {until}, peers = {peers}, disk = {disk})")
        }
        Churn::Schedule { absences, disk } => {
            let absence =
                |(peer, from, to): &(u32, Duration, Duration)| format!("({peer}, {}, {})", span(*from), span(*to));
            let absences = absences.iter().map(absence).collect::<Vec<_>>().join(", ");
            format!("absences([{absences}], disk = {})", fate(*disk))
        }
        _ => "None".into(),
    }
}

fn fate(disk: DiskFate) -> &'static str {
    match disk {
        DiskFate::Kept => "\"kept\"",
        DiskFate::Lost => "\"lost\"",
    }
}

/// Writes a selection, with the names of `hosts` for their numbers.
fn peers(peers: &Peers, hosts: &[String]) -> String {
    match peers {
        Peers::Numbers(numbers) => {
            let name =
                |&number: &u32| hosts.get((number as usize).wrapping_sub(1)).map_or(number.to_string(), |it| quote(it));
            format!("peers({})", numbers.iter().map(name).collect::<Vec<_>>().join(", "))
        }
        Peers::Share { from, to } => format!("share({from:?}, {to:?})"),
        Peers::Random { count, draw } => format!("random_peers({count}, {draw})"),
        Peers::Role(state) => format!("role({})", quote(state)),
        Peers::Triggering => "that_peer()".into(),
        _ => "all_peers()".into(),
    }
}

//! Human-readable descriptions of a plan, shared by the trace, the lab's form and the command line in every mode.

use std::fmt;
use std::time::Duration;

use super::{Conditions, DiskFate, DiskFault, Fault, Intercept, Latency, Messages, Peers, Trigger};

/// The marker that precedes the request text in a fault's description. Checkers use it to find requests in a trace.
pub const REQUEST: &str = " asked: ";

/// The names of the entries that a reader of a trace can pass over, since they only set up or prolong the run.
#[doc(hidden)]
pub const SCAFFOLDING: [&str; 10] = [
    "retime",
    "wait",
    "await_ready",
    "file_system",
    "host_format",
    "first_start",
    "convergence",
    "event_limit",
    "shared_start",
    "stress",
];

/// The maximum number of peers that are listed individually.
const SHOWN: usize = 8;

/// Formats a duration in a suitable unit: `250 ms`, `1.5 s`.
#[must_use]
pub fn span(span: Duration) -> String {
    let seconds = span.as_secs_f64();
    match seconds {
        0.0 => "0 s".into(),
        small if small < 1e-3 => format!("{} µs", trimmed(small * 1e6)),
        small if small < 1.0 => format!("{} ms", trimmed(small * 1e3)),
        some if some < 120.0 => format!("{} s", trimmed(some)),
        some if some < 7200.0 => format!("{} min", trimmed(some / 60.0)),
        many => format!("{} h", trimmed(many / 3600.0)),
    }
}

/// Formats a number with at most three decimals and no trailing zeros.
#[must_use]
pub fn trimmed(number: f64) -> String {
    let text = format!("{number:.3}");
    text.trim_end_matches('0').trim_end_matches('.').into()
}

impl Fault {
    /// Like `to_string`, but spells out every side of a partition given by peer numbers, for runs of up to 1,000 peers.
    #[must_use]
    pub fn describe(&self, peers: u32) -> String {
        let Self::Partition { groups } = self else { return self.to_string() };
        if !groups.iter().all(|group| matches!(group, Peers::Numbers(_) | Peers::All)) || peers > 1_000 {
            return self.to_string();
        }
        let mut rest: Vec<u32> = (1..=peers).collect();
        let sides = groups.iter().chain([&Peers::All]).filter_map(|group| {
            let members = group.resolve(0, peers);
            let side: Vec<u32> = rest.extract_if(.., |peer| members.binary_search(peer).is_ok()).collect();
            (!side.is_empty()).then(|| Peers::Numbers(side).to_string())
        });
        match sides.collect::<Vec<_>>().as_slice() {
            [_] => "the network is not partitioned".into(),
            sides => format!("partition: {}", sides.join(" | ")),
        }
    }

    /// Returns the fault's name in experiment files.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Partition { .. } => "partition",
            Self::Cut { .. } => "cut",
            Self::Heal => "heal",
            Self::Link { .. } => "link",
            Self::Conditions(_) => "conditions",
            Self::Crash { .. } => "crash",
            Self::Restart { .. } => "restart",
            Self::Shutdown { .. } => "shutdown",
            Self::Disk { fault, .. } => match fault {
                DiskFault::Copy => "copy_disk",
                DiskFault::RollBack { .. } => "roll_back_disk",
                DiskFault::LoseTail { .. } => "lose_tail",
                DiskFault::Corrupt => "corrupt_record",
                DiskFault::Fill => "fill_disk",
                DiskFault::Free => "free_disk",
                DiskFault::LosePending { .. } => "lose_pending",
            },
            Self::Pause { .. } => "pause",
            Self::Resume { .. } => "resume",
            Self::Slow { .. } => "slow",
            Self::Clock { .. } => "clock",
            Self::Join { .. } => "join",
            Self::Request { .. } => "request",
            Self::Set { .. } => "set",
            Self::Intercept { action, .. } => match action {
                Intercept::DropNext | Intercept::DropFor(_) => "drop",
                Intercept::DelayNext(_) => "delay_next",
                Intercept::DuplicateNext(_) => "duplicate_next",
                Intercept::HoldFor(_) | Intercept::Hold => "hold",
                Intercept::Release => "release",
            },
            Self::DropInFlight => "drop_in_flight",
            Self::Wait => "wait",
            Self::When { .. } => "when",
            Self::Nemesis(_) => "nemesis",
            Self::Clients(_) => "clients",
            Self::Nat { .. } => "nat",
            Self::Sessions { .. } => "sessions",
            Self::FaultPoint { .. } => "fault_point",
            Self::Reseed { .. } => "reseed",
            Self::Kill { .. } => "kill",
            Self::FileSystem(_) => "file_system",
            Self::HostFormat(_) => "host_format",
            Self::FirstStart(_) => "first_start",
            Self::Stress(_) => "stress",
            Self::Convergence(_) => "convergence",
            Self::Retime(_) => "retime",
            Self::FinalReads(_) => "final_reads",
            Self::EventLimit { .. } => "event_limit",
            Self::SharedStart { .. } => "shared_start",
            Self::AwaitReady { .. } => "await_ready",
            Self::SetCommand { .. } => "set_command",
            Self::ResetConnections { .. } => "reset_connections",
            Self::ForgetConnections { .. } => "forget_connections",
            Self::Recreate { .. } => "recreate",
            Self::Strike { strike: super::Strike::Slow(_), .. } => "slow_thread",
            Self::Strike { strike, .. } => strike.name(),
        }
    }
}

const HALVES: [Peers; 2] = [Peers::Share { from: 0.0, to: 0.5 }, Peers::Share { from: 0.5, to: 1.0 }];

/// A one-line description: `3 random peers crash`.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partition { groups } if *groups == HALVES => f.write_str("partition into two halves"),
            Self::Partition { groups } => {
                let groups: Vec<String> = groups.iter().map(Peers::to_string).collect();
                write!(f, "partition: {} | the rest", groups.join(" | "))
            }
            Self::Cut { from, to, both: true } => write!(f, "cut between {from} and {to}"),
            Self::Cut { from, to, both: false } => write!(f, "cut from {from} to {to}"),
            Self::Heal => f.write_str("all links are healed"),
            Self::Link { from, to, conditions: Some(holds) } => write!(f, "from {from} to {to}: {holds}"),
            Self::Link { from, to, conditions: None } => write!(f, "from {from} to {to}: default conditions"),
            Self::Conditions(holds) => write!(f, "network: {holds}"),
            Self::Crash { peers } => peers.write_sentence(f, ["crash", "crashes"], ""),
            Self::Restart { peers, disk: DiskFate::Kept } => {
                peers.write_sentence(f, ["restart", "restarts"], " from disk")
            }
            Self::Restart { peers, disk: DiskFate::Lost } => {
                peers.write_sentence(f, ["restart", "restarts"], " with an empty disk")
            }
            Self::Shutdown { peers } => peers.write_sentence(f, ["shut", "shuts"], " down"),
            Self::Disk { peers, fault } => match fault {
                DiskFault::Copy => write!(f, "disk of {peers}: copied"),
                DiskFault::RollBack { detected: true } => write!(f, "disk of {peers}: rolled back"),
                DiskFault::RollBack { detected: false } => write!(f, "disk of {peers}: rolled back undetected"),
                DiskFault::LoseTail { commits } => write!(f, "disk of {peers}: last commits lost ({commits})"),
                DiskFault::Corrupt => write!(f, "disk of {peers}: a record corrupted"),
                DiskFault::Fill => write!(f, "disk of {peers}: full"),
                DiskFault::Free => write!(f, "disk of {peers}: space freed"),
                DiskFault::LosePending { writes } => {
                    peers.write_sentence(f, ["crash", "crashes"], &format!(", with pending writes lost ({writes})"))
                }
            },
            Self::Pause { peers } => peers.write_sentence(f, ["pause", "pauses"], ""),
            Self::Resume { peers } => peers.write_sentence(f, ["resume", "resumes"], ""),
            Self::Slow { peers, by } if by.is_zero() => peers.write_sentence(f, ["are", "is"], " no longer slow"),
            Self::Slow { peers, by } => {
                peers.write_sentence(f, ["take", "takes"], &format!(" {} for each message or timer", span(*by)))
            }
            Self::Clock { peers, offset_ns, drift_ppm } => {
                let sign = if *offset_ns < 0 { '-' } else { '+' };
                let jump = span(Duration::from_nanos(offset_ns.unsigned_abs()));
                write!(f, "clocks of {peers}: {sign}{jump}, {drift_ppm} ppm")
            }
            Self::Join { peers } => peers.write_sentence(f, ["join", "joins"], ""),
            Self::Request { peers, text } => peers.write_sentence(f, ["are", "is"], &format!("{REQUEST}{text}")),
            Self::Set { parameters } => {
                let changes: Vec<String> =
                    parameters.0.iter().map(|(name, value)| format!("{name} is now {value}")).collect();
                f.write_str(&changes.join(", "))
            }
            Self::Intercept { messages, action } => match *action {
                Intercept::DropNext => write!(f, "drop the next {messages}"),
                Intercept::DelayNext(by) => write!(f, "delay the next {messages} by {}", span(by)),
                Intercept::DuplicateNext(by) => write!(f, "duplicate the next {messages} after {}", span(by)),
                Intercept::DropFor(length) => write!(f, "drop every {messages} for {}", span(length)),
                Intercept::HoldFor(length) => write!(f, "hold every {messages} for {}", span(length)),
                Intercept::Hold => write!(f, "hold every {messages}"),
                Intercept::Release => write!(f, "release every held {messages}"),
            },
            Self::DropInFlight => f.write_str("partitions also drop messages in flight"),
            Self::Wait => f.write_str("the run may complete from now on"),
            Self::When { trigger, peers, nth, faults } => {
                let faults: Vec<String> = faults.iter().map(|timed| timed.fault.to_string()).collect();
                write!(f, "{trigger} (occurrence {nth} at {peers}): {}", faults.join("; "))
            }
            Self::Nemesis(nemesis) => {
                let kinds: Vec<&str> = nemesis.kinds.iter().map(|kind| kind.name()).collect();
                write!(f, "a nemesis for {}: {}", span(nemesis.duration), kinds.join(", "))
            }
            Self::Clients(clients) => write!(f, "{} clients for {}", clients.count, span(clients.duration)),
            Self::Nat { peers, kind: super::NatKind::Public, .. } => {
                peers.write_sentence(f, ["are", "is"], " behind no NAT")
            }
            Self::Nat { peers, kind, timeout } => {
                let nat = format!(" behind a {} NAT with mappings of {}", kind.name(), span(*timeout));
                peers.write_sentence(f, ["are", "is"], &nat)
            }
            Self::Sessions { timeout } => write!(f, "links have sessions, with a timeout of {}", span(*timeout)),
            Self::FaultPoint { peers, name } => write!(f, "the fault point {name:?} fires at {peers}"),
            Self::Reseed { peers, seed } => write!(f, "random numbers of {peers}: seed {seed}"),
            Self::Kill { peers } => peers.write_sentence(f, ["are", "is"], " killed"),
            Self::FileSystem(model) => write!(f, "power cuts follow the {} model of file systems", model.name()),
            Self::FinalReads(it) => write!(f, "the final reads begin, and have {} to succeed", span(it.within)),
            Self::HostFormat(version) => write!(f, "hosts follow the rules of format {version}"),
            Self::FirstStart(start) => write!(f, "the first start of hosts is {}", start.name()),
            Self::Stress(stress) => write!(f, "a seed is {} a stress run", stress.name()),
            Self::Convergence(time) => write!(f, "updates have {} to spread before the final reads", span(*time)),
            Self::Retime(timing) => write!(f, "the run goes on with timing {}", timing.0),
            Self::EventLimit { events } => write!(f, "the run may have {events} events"),
            Self::SharedStart { until, seeds } => write!(f, "{seeds} seeds share the start, until {}", span(*until)),
            Self::AwaitReady { .. } => f.write_str("the plan waits until the hosts are ready"),
            Self::ResetConnections { peers } => write!(f, "the connections of {peers} are reset"),
            Self::ForgetConnections { peers } => write!(f, "the network forgets the connections of {peers}"),
            Self::Recreate { peers } => peers.write_sentence(f, ["are", "is"], " recreated"),
            Self::Strike { peers, site, strike } => write!(f, "at {peers}, {strike} {site}"),
            Self::SetCommand { peers, command } => write!(f, "the command of {peers} is now {}", command.join(" ")),
        }
    }
}

/// For example `"vote" message from peer 1 to peer 2`.
impl fmt::Display for Messages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind.as_deref() {
            None | Some("message") => f.write_str("message")?,
            Some(kind) => write!(f, "{kind:?} message")?,
        }
        let ends = [("from", &self.from), ("to", &self.to)];
        ends.iter()
            .filter(|(_, peers)| **peers != Peers::All)
            .try_for_each(|(word, peers)| write!(f, " {word} {peers}"))
    }
}

/// For example `after a write`.
impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AfterWrite => f.write_str("after a write"),
            Self::BeforeSend(None) => f.write_str("before a send"),
            Self::BeforeSend(Some(kind)) => write!(f, "before sending {kind:?}"),
            Self::Reached(point) => write!(f, "on reaching {point:?}"),
            Self::Entered(state) => write!(f, "on entering {state:?}"),
        }
    }
}

impl Peers {
    /// Writes a sentence with these peers as its subject, choosing the plural or singular form of the verb.
    fn write_sentence(&self, f: &mut fmt::Formatter<'_>, [several, one]: [&str; 2], rest: &str) -> fmt::Result {
        let is_one = matches!(self, Self::Random { count: 1, .. } | Self::Role(_) | Self::Triggering)
            || matches!(self, Self::Numbers(numbers) if numbers.len() == 1);
        write!(f, "{self} {}{rest}", if is_one { one } else { several })
    }
}

/// For example `peers 1, 2, 3`.
impl fmt::Display for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all peers"),
            Self::Numbers(numbers) => {
                // Two further numbers are shorter than "and 2 more".
                let count = if numbers.len() <= SHOWN + 2 { numbers.len() } else { SHOWN };
                let shown: Vec<String> = numbers.iter().take(count).map(u32::to_string).collect();
                f.write_str(if numbers.len() == 1 { "peer " } else { "peers " })?;
                f.write_str(&shown.join(", "))?;
                match numbers.len().checked_sub(count) {
                    Some(more @ 1..) => write!(f, " and {more} more"),
                    _ => Ok(()),
                }
            }
            Self::Share { from, to } => {
                write!(f, "peers from {} to {} %", trimmed(from * 100.0), trimmed(to * 100.0))
            }
            Self::Random { count: 1, .. } => f.write_str("1 random peer"),
            Self::Random { count, .. } => write!(f, "{count} random peers"),
            Self::Role(state) => write!(f, "each {state}"),
            Self::Triggering => f.write_str("that peer"),
        }
    }
}

/// For example `30 % loss, 5 ms slower`, or `good` for a link without adverse conditions.
impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = |share: f64| trimmed(share * 100.0);
        let mut words = Vec::new();
        if self.loss > 0.0 {
            words.push(format!("{} % loss", percent(self.loss)));
        }
        if self.duplication > 0.0 {
            words.push(format!("{} % duplicated", percent(self.duplication)));
        }
        if self.reordering > 0.0 {
            words.push(format!("{} % reordered by up to {}", percent(self.reordering), span(self.reordering_by)));
        }
        if !self.delay.is_zero() {
            words.push(format!("{} slower", span(self.delay)));
        }
        words.extend(self.bandwidth.map(rate));
        words.extend(self.upload.map(|bits| format!("{} upload per peer", rate(bits))));
        f.write_str(if words.is_empty() { "good" } else { "" })?;
        f.write_str(&words.join(", "))
    }
}

/// Formats bits per second, for example `10 Mbit/s`.
fn rate(bits: u64) -> String {
    match bits {
        1_000_000.. => format!("{} Mbit/s", trimmed(bits as f64 / 1e6)),
        _ => format!("{} kbit/s", trimmed(bits as f64 / 1e3)),
    }
}

/// For example `5 ms to 50 ms`.
impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Constant(always) => f.write_str(&span(*always)),
            Self::Uniform { min, max } => write!(f, "{} to {}", span(*min), span(*max)),
            Self::LogNormal { min, median, .. } => write!(f, "{} + lognormal around {}", span(*min), span(*median)),
            Self::Matrix(matrix) => write!(f, "measured between {} sites", matrix.sites),
            Self::Sites { names, .. } if names.len() <= 8 => write!(f, "measured between {}", names.join(", ")),
            Self::Sites { matrix, .. } => write!(f, "measured between {} sites", matrix.sites),
            Self::Regions(regions) => write!(f, "{} regions: {}", regions.names.len(), regions.names.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_formatted_as_sentences() {
        let groups = vec![Peers::Share { from: 0.0, to: 0.5 }];
        assert_eq!(Fault::Partition { groups }.to_string(), "partition: peers from 0 to 50 % | the rest");
        let side = |peers: &[u32]| Fault::Partition { groups: vec![Peers::Numbers(peers.into())] }.describe(3);
        assert_eq!(
            [side(&[2]), side(&[1, 2, 3])],
            ["partition: peer 2 | peers 1, 3", "the network is not partitioned"]
        );
        let cut = Fault::Cut { from: Peers::Numbers(vec![1, 2]), to: Peers::All, both: false };
        assert_eq!((cut.name(), cut.to_string().as_str()), ("cut", "cut from peers 1, 2 to all peers"));
        let given = Conditions { loss: 0.3, delay: Duration::from_millis(5), ..Conditions::default() };
        assert_eq!(Fault::Conditions(given).to_string(), "network: 30 % loss, 5 ms slower");
        let narrow = Conditions { bandwidth: Some(10_000), upload: Some(2_000_000), ..Conditions::default() };
        assert_eq!(narrow.to_string(), "10 kbit/s, 2 Mbit/s upload per peer");
        let many = Fault::Crash { peers: Peers::Numbers((1..20).collect()) };
        assert_eq!(many.to_string(), "peers 1, 2, 3, 4, 5, 6, 7, 8 and 11 more crash");
        assert_eq!(Peers::Numbers((1..=9).collect()).to_string(), "peers 1, 2, 3, 4, 5, 6, 7, 8, 9");
        assert_eq!(Fault::Conditions(Conditions::default()).to_string(), "network: good");
        let one = Fault::Crash { peers: Peers::Numbers(vec![3]) };
        assert_eq!(one.to_string(), "peer 3 crashes");
        let drawn = Fault::Restart { peers: Peers::Random { count: 1, draw: 0 }, disk: DiskFate::Kept };
        assert_eq!(drawn.to_string(), "1 random peer restarts from disk");
    }

    #[test]
    fn durations_are_formatted_in_a_suitable_unit() {
        let texts = [0, 50, 5_000, 1_500_000, 300_000_000].map(|us| span(Duration::from_micros(us)));
        assert_eq!(texts, ["0 s", "50 µs", "5 ms", "1.5 s", "5 min"]);
    }
}

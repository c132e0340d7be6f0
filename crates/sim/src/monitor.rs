//! The invariant monitor, which checks properties during a run.
//!
//! A shard checks each peer that it activates and adds violations to its trace events. Between windows, the first shard
//! reads the events of all shards in order and selects the earliest violation, so the result is independent of the
//! number of threads. The run ends with the window in which the violation was found.

use std::borrow::Cow;

use rumormill_check::workload::{RECOVERS, recovers_finally};
use rumormill_core::dynamic::{self, Dynamic};
use rumormill_core::facts::Complaint;
use rumormill_core::plan::Plan;
use rumormill_core::property::{Evidence, Invariant, Monitor, Peers, Property, Rule, Violation, World};
use rumormill_core::trace::{Event as TraceEvent, EventId, Kind};
use rumormill_core::{Instant, PeerId, Protocol};

use crate::limits::EXACT_PEERS;
use crate::panics::catch;
use crate::peers::{Cell, UP};
use crate::recording::Kinds;

/// In runs with more than `EXACT_PEERS` peers, global invariants are checked every `peers / LOOK_PEERS` activations, so
/// the amortized cost is `LOOK_PEERS` peer states per activation.
pub const LOOK_PEERS: u32 = 16;

/// The properties to check in a run.
#[derive(Clone, Debug)]
pub struct Checks<P: Protocol> {
    /// The properties.
    pub properties: Vec<Property<P>>,
    /// If set, global invariants are first checked at this activation count, and then after every activation. Otherwise
    /// the number of peers determines how often they are checked ([`EXACT_PEERS`], [`LOOK_PEERS`]).
    pub exactly_from: Option<u64>,
}

impl<P: Protocol> Checks<P> {
    /// Creates a set of checks. How often global invariants are checked depends on the number of peers.
    #[must_use]
    pub fn new(properties: Vec<Property<P>>) -> Self {
        Self { properties, exactly_from: None }
    }

    /// Returns whether a property reads the trace, which must then be generated.
    #[must_use]
    pub fn need_trace(&self) -> bool {
        self.properties.iter().any(|property| matches!(property.rule, Rule::Trace(_)))
    }

    /// Returns whether a property is a global invariant, which requires all peers to be in one shard.
    #[must_use]
    pub fn need_one_thread(&self) -> bool {
        self.properties.iter().any(|property| matches!(property.rule, Rule::Always(_) | Rule::Incremental(_)))
    }

    /// Adds `recovers` if the plan has final reads that require it, unless a property has that name.
    pub(crate) fn with_recovery_of(&self, plan: &Plan) -> Self {
        let mut properties = self.properties.clone();
        let is_taken = properties.iter().any(|property| property.name == RECOVERS);
        let required = plan.final_reads().filter(|reads| reads.is_required && !is_taken);
        properties.extend(required.map(|reads| recovers_finally(reads.within)));
        Self { properties, ..*self }
    }

    /// Converts the checks for use with the type-erased engine.
    pub(crate) fn erase(&self) -> Checks<Dynamic>
    where
        P: 'static,
    {
        Checks { properties: self.properties.iter().map(dynamic::property).collect(), exactly_from: self.exactly_from }
    }
}

/// The properties that a shard checks, and the violations found.
pub struct InvariantMonitor<P: Protocol> {
    pub(crate) properties: Vec<Property<P>>,
    pub(crate) invariants: Vec<(&'static str, Box<dyn Invariant<P>>)>,
    /// The monitors of trace properties. Empty except in the first shard, which checks the whole trace.
    pub(crate) trace_monitors: Vec<(&'static str, Box<dyn Monitor + Send>)>,
    /// A bit set of the event kinds passed to the trace monitors so far.
    pub(crate) kinds_read: u32,
    /// Global invariants are checked every `every` activations, starting at activation `from`.
    pub(crate) every: u64,
    pub(crate) from: u64,
    /// The activation count at which the global invariants last held.
    pub(crate) last_held_at: u64,
    /// The violations found in this window. Only the earliest are kept, so they all have the same timestamp.
    pub(crate) found: Vec<TraceEvent>,
    pub(crate) found_at: Option<u64>,
    /// The violation that ended the run, or all violations found at its end. Only the first shard sets this.
    pub(crate) violations: Vec<Violation>,
    /// The facts of each violation that this shard has found. A trace event, which takes it to the first shard, has none.
    pub(crate) complaints: Vec<(Violation, Complaint)>,
    /// The properties whose final checks could not decide, each with the reason.
    pub(crate) undecided: Vec<(&'static str, String)>,
    /// The time of the last trace event that was checked.
    pub(crate) read_to: Instant,
    pub(crate) is_end_checked: bool,
}

impl<P: Protocol> InvariantMonitor<P> {
    /// Creates the monitor of one shard. `peers` is the size of the whole run.
    pub(crate) fn new(checks: &Checks<P>, peers: u32, is_first: bool) -> Self {
        let trace_monitor = |property: &Property<P>| match &property.rule {
            Rule::Trace(trace_monitor) if is_first => Some((property.name, trace_monitor())),
            _ => None,
        };
        let invariant = |property: &Property<P>| match &property.rule {
            Rule::Incremental(invariant) => Some((property.name, invariant.fork())),
            _ => None,
        };
        let every = if peers <= EXACT_PEERS { 1 } else { u64::from(peers / LOOK_PEERS) };
        Self {
            properties: checks.properties.clone(),
            invariants: checks.properties.iter().filter_map(invariant).collect(),
            trace_monitors: checks.properties.iter().filter_map(trace_monitor).collect(),
            kinds_read: 0,
            every: if checks.exactly_from.is_some() { 1 } else { every },
            from: checks.exactly_from.unwrap_or(0),
            last_held_at: 0,
            found: Vec::new(),
            found_at: None,
            violations: Vec::new(),
            complaints: Vec::new(),
            undecided: Vec::new(),
            read_to: Instant::ZERO,
            is_end_checked: false,
        }
    }

    /// Clones the monitor. Returns `None` if any trace monitor cannot be forked.
    pub fn fork(&self) -> Option<Self> {
        let trace_monitors = self.trace_monitors.iter().map(|(name, monitor)| Some((*name, monitor.fork()?)));
        Some(Self {
            properties: self.properties.clone(),
            invariants: self.invariants.iter().map(|(name, invariant)| (*name, invariant.fork())).collect(),
            trace_monitors: trace_monitors.collect::<Option<_>>()?,
            found: self.found.clone(),
            violations: self.violations.clone(),
            complaints: self.complaints.clone(),
            undecided: self.undecided.clone(),
            ..*self
        })
    }

    /// Whether a trace property would be violated if the run ended now, other than by a lack of time.
    pub fn is_suspect(&self) -> bool {
        let fails = |mut monitor: Box<dyn Monitor + Send>| {
            !matches!(checked(|| monitor.conclude()), Ok(()) | Err(Complaint::Undecided(_)))
        };
        self.trace_monitors.iter().any(|(_, it)| !it.is_liveness() && it.fork().is_some_and(fails))
    }

    /// Whether all properties would hold if the run ended now, and those about liveness have seen progress.
    pub(crate) fn could_pass(&self, world: &World<'_, P>) -> bool {
        let mut liveness = self.trace_monitors.iter().filter(|(_, it)| it.is_liveness());
        let passes = |mut copy: Self| {
            copy.check_end(world);
            copy.violations.is_empty() && copy.undecided.is_empty()
        };
        liveness.all(|(_, it)| it.evidence() == Evidence::Seen) && self.fork().is_some_and(passes)
    }

    /// Returns the event kinds that the trace monitors read.
    pub(crate) fn kinds(&self) -> Kinds {
        Kinds::matching(|kind| self.trace_monitors.iter().any(|(_, monitor)| monitor.reads(kind)))
    }

    /// Returns each property's evidence in the run so far. `peers_up` is the number of peers that are up.
    pub(crate) fn evidence(&self, peers_up: u32) -> impl Iterator<Item = (&'static str, Evidence)> {
        self.properties.iter().map(move |&Property { name, ref rule, .. }| {
            let evidence = match (rule, self.trace_monitors.iter().find(|(known, _)| *known == name)) {
                _ if self.violations.iter().any(|violation| violation.property == name) => Evidence::Seen,
                _ if self.undecided.iter().any(|(known, _)| *known == name) => Evidence::Absent,
                (Rule::Eventually(_), _) => Evidence::seen_if(self.is_end_checked && peers_up > 0),
                (Rule::Trace(_), Some((_, monitor))) => match monitor.evidence() {
                    Evidence::Seen => {
                        let was_read = |&kind: &Kind| self.kinds_read & 1 << kind as u32 != 0 && monitor.reads(kind);
                        Evidence::seen_if(Kind::ALL.iter().any(was_read))
                    }
                    other => other,
                },
                _ => Evidence::Seen,
            };
            (name, evidence)
        })
    }

    /// Returns the invariants that are checked only after some of the handlers.
    pub(crate) fn sampled(&self) -> impl Iterator<Item = &'static str> {
        let is_sampled = |property: &&Property<P>| self.every > 1 && matches!(property.rule, Rule::Always(_));
        self.properties.iter().filter(is_sampled).map(|property| property.name)
    }

    /// The time of the violation that ends the run.
    pub fn violated_at(&self) -> Option<u64> {
        self.violations.first().map(|violation| violation.time.as_nanos())
    }

    /// If a periodically checked global invariant was violated, returns the activation count at which it last held.
    pub(crate) fn last_held_at(&self) -> Option<u64> {
        let over_all = |violation: &Violation| {
            let rule = self.properties.iter().find(|property| property.name == violation.property);
            rule.is_some_and(|property| matches!(property.rule, Rule::Always(_)))
        };
        (self.every > 1 && self.violations.iter().any(over_all)).then_some(self.last_held_at)
    }

    /// Returns whether this shard has found a violation.
    pub fn has_found(&self) -> bool {
        self.found_at.is_some()
    }

    /// Returns the released form of a complaint, and keeps its facts.
    fn violation(
        &mut self,
        property: &str,
        time: Instant,
        event: Option<EventId>,
        peer: u32,
        complaint: Complaint,
    ) -> Violation {
        let violation = Violation { property: property.into(), time, event, peer, text: complaint.to_string() };
        self.complaints.push((violation.clone(), complaint));
        violation
    }

    /// Returns the facts of a violation, if this shard has found it.
    pub(crate) fn complaint_of(&self, violation: &Violation) -> Option<&Complaint> {
        self.complaints.iter().find(|(found, _)| found == violation).map(|(_, complaint)| complaint)
    }

    /// Queues a violation as a trace event, which sorts by the time and id of the event that exposed it.
    pub(crate) fn note(
        &mut self,
        time: u64,
        event: Option<EventId>,
        peer: u32,
        property: &'static str,
        complaint: Complaint,
    ) {
        let Violation { text, .. } = self.violation(property, Instant::from_nanos(time), event, peer, complaint);
        let id = event.unwrap_or_default();
        let mut found = TraceEvent::new(id, Instant::from_nanos(time), PeerId(0), Kind::Violated);
        found.other = Some(PeerId(peer.into()));
        found.cause = event;
        found.name = Cow::Borrowed(property);
        found.text = text;
        self.found.push(found);
        self.found_at = Some(time);
    }

    pub(crate) fn take(&mut self) -> Vec<TraceEvent> {
        std::mem::take(&mut self.found)
    }

    /// Feeds sorted trace events to the trace monitors and returns the first violation.
    pub(crate) fn first(&mut self, record: &[TraceEvent]) -> Option<Violation> {
        for event in record {
            if event.kind == Kind::Violated {
                let peer = event.other.map_or(0, |peer| peer.0 as u32);
                let (property, text) = (event.name.clone().into_owned(), event.text.clone());
                return Some(Violation { property, time: event.time, event: event.cause, peer, text });
            }
            self.kinds_read |= 1 << event.kind as u32;
            for &mut (property, ref mut trace_monitor) in &mut self.trace_monitors {
                if let Err(complaint) = checked(|| trace_monitor.event(event)) {
                    return Some(self.violation(property, event.time, Some(event.id), event.peer.0 as u32, complaint));
                }
            }
        }
        None
    }

    /// Runs the final checks of a run that was not aborted. `Always` properties are checked again, because their last
    /// periodic check may have been some activations ago.
    pub(crate) fn check_end(&mut self, world: &World<'_, P>) {
        if std::mem::replace(&mut self.is_end_checked, true) || !self.violations.is_empty() {
            return;
        }
        let mut results = Vec::new();
        for property in &self.properties {
            if let Rule::Always(check) | Rule::Eventually(check) = &property.rule {
                results.push((property.name, checked(|| check(world))));
            }
        }
        for (property, trace_monitor) in &mut self.trace_monitors {
            results.push((property, checked(|| trace_monitor.conclude())));
        }
        for (property, result) in results {
            match result {
                Ok(()) => {}
                Err(Complaint::Undecided(why)) => self.undecided.push((property, why)),
                Err(complaint) => {
                    let violation = self.violation(property, world.time, None, 0, complaint);
                    self.violations.push(violation);
                }
            }
        }
    }

    /// Returns a timestamp for an end-of-run violation that is no earlier than any other event.
    pub(crate) fn end_of_trace(&self, ended_at: Instant) -> u64 {
        ended_at.max(self.read_to).as_nanos()
    }
}

/// Runs a check, treating a panic as a failure.
pub fn checked<E: Into<Complaint>>(check: impl FnOnce() -> Result<(), E>) -> Result<(), Complaint> {
    let result = catch(check).map_err(|complaint| complaint.blaming("the property"))?;
    result.map_err(|error| match error.into() {
        Complaint::Failed(_, text) if text.is_empty() => {
            Complaint::failure("the check returned an error without a message")
        }
        complaint => complaint,
    })
}

/// The peers of a single-shard run.
pub(crate) struct Cells<'a, P>(pub(crate) &'a [Cell<P>]);

impl<P: Protocol> Peers<P> for Cells<'_, P> {
    fn count(&self) -> u32 {
        self.0.len() as u32
    }

    fn peer(&self, peerid: u32) -> (&P, bool) {
        let cell = &self.0[peerid as usize - 1];
        (&cell.state, cell.meta.is(UP))
    }
}

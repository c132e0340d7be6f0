//! Simulation workloads for Jepsen's models.

use std::borrow::Cow;

use rumormill_core::facts::{ClientCall, Complaint};
use rumormill_core::property::{Evidence, Monitor, Property};
use rumormill_core::trace::{COMPLETED, Event, Kind};
use rumormill_core::view::INVOKED;
use rumormill_core::{Protocol, Rng};
use serde::Deserialize;

use super::{Analysis, BadInput, Checker, Datum, History, Model, Operation, Outcome, RAISE_LIMIT};

impl Model {
    /// Generates the text of a random call for [`Launch::operation`](rumormill_core::Launch::operation), such as
    /// `#7 {"f":"write","value":7}`. Its [result](rumormill_core::Context::complete) is `{"type":"ok","value":7}` or
    /// `{"type":"fail"}`.
    #[must_use]
    pub fn draw(self, rng: &mut Rng, id: u64) -> String {
        Checker::new(self).draw(rng, id)
    }

    /// Returns every call that [`Model::draw`] can generate, unless there are more than 32. It serves
    /// [`Launch::all_operations`](rumormill_core::Launch::all_operations).
    #[must_use]
    pub fn all_calls(self, id: u64) -> Option<Vec<String>> {
        Checker::new(self).all_calls(id)
    }

    /// Whether a read may be stale, so that replicas need time to converge before the final reads.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_eventual(self) -> bool {
        matches!(self, Self::SetFull | Self::Bank)
    }

    /// Returns the `f` of each operation that the model has.
    fn functions(self) -> &'static [&'static str] {
        match self {
            Self::Register | Self::CasRegister => &["read", "write", "cas"],
            Self::Kv => &["get", "put", "append"],
            Self::Mutex => &["acquire", "release"],
            Self::Counter | Self::Set | Self::SetFull => &["read", "add"],
            Self::Bank => &["read", "transfer"],
            Self::RwRegister | Self::ListAppend | Self::MultiRegister => &["txn"],
            Self::Queue => &["enqueue", "dequeue", "drain"],
        }
    }
}

impl Checker {
    /// Like [`Model::draw`], with this checker's options.
    #[must_use]
    pub fn draw(&self, rng: &mut Rng, id: u64) -> String {
        self.call(id, |bound| rng.below(bound))
    }

    /// Like [`Model::all_calls`], with this checker's options.
    #[must_use]
    pub fn all_calls(&self, id: u64) -> Option<Vec<String>> {
        const CALLS_MAX: usize = 32;
        // Each prefix of choices is continued with zeros, and every other continuation becomes a further prefix.
        let (mut calls, mut prefixes) = (Vec::new(), vec![Vec::new()]);
        while let Some(prefix) = prefixes.pop() {
            if calls.len() == CALLS_MAX {
                return None;
            }
            let mut chosen = Vec::new();
            calls.push(self.call(id, |bound| {
                let given = prefix.get(chosen.len()).copied();
                if given.is_none() {
                    prefixes.extend((1..bound).take(CALLS_MAX).map(|other| [&chosen[..], &[other]].concat()));
                }
                chosen.push(given.unwrap_or(0));
                given.unwrap_or(0)
            }));
        }
        Some(calls)
    }

    /// Builds a call. `choose` returns a number below its argument.
    fn call(&self, id: u64, mut choose: impl FnMut(u64) -> u64) -> String {
        let mut below = |bound| choose(bound) as i64;
        let (unique, is_read) = (Datum::Int(id as i64), below(2) == 0);
        let (f, value) = match self.model {
            Model::Register if !is_read => ("write", unique),
            Model::CasRegister if !is_read && below(2) == 0 => ("write", below(5).into()),
            Model::CasRegister if !is_read => ("cas", Datum::list([below(5), below(5)])),
            Model::Kv => {
                let text = Datum::Text(format!("{id};").into());
                let (f, value) =
                    if is_read { ("get", Datum::Nil) } else { (["put", "append"][below(2) as usize], text) };
                (f, Datum::list([below(3).into(), value]))
            }
            Model::Mutex => (if is_read { "acquire" } else { "release" }, Datum::Nil),
            Model::MultiRegister => {
                let steps = (0..=below(3)).map(|_| {
                    let (f, value) = if below(2) == 0 { ("read", Datum::Nil) } else { ("write", below(5).into()) };
                    Datum::list([f.into(), below(3).into(), value])
                });
                ("txn", Datum::list(steps))
            }
            Model::RwRegister | Model::ListAppend => {
                let write = if self.model == Model::ListAppend { "append" } else { "w" };
                let steps = (0..=below(4)).map(|step| {
                    let key = Datum::Int(id as i64 / 16 + below(3));
                    let (f, value) =
                        if below(2) == 0 { ("r", Datum::Nil) } else { (write, (id as i64 * 4 + step).into()) };
                    Datum::list([f.into(), key, value])
                });
                ("txn", Datum::list(steps))
            }
            // Most calls enqueue, so that faults find elements in the queue.
            Model::Queue if is_read && below(2) == 0 => ("dequeue", Datum::Nil),
            Model::Queue => ("enqueue", unique),
            _ if is_read => ("read", Datum::Nil),
            Model::Counter => ("add", (1 + below(5)).into()),
            Model::Bank => {
                let accounts = u64::from(self.accounts);
                let (from, distance) = (below(accounts), 1 + below(accounts - 1));
                let amount = 1 + below(self.max_transfer.into());
                let fields = [("from", from), ("to", (from + distance) % i64::from(self.accounts)), ("amount", amount)];
                ("transfer", Datum::map(fields.map(|(name, value)| (name, value.into()))))
            }
            _ => ("add", unique),
        };
        let f = [self.prefix.as_deref().unwrap_or_default(), f].concat();
        ClientCall { id, operation: serde_json::json!({ "f": f, "value": value }) }.to_string()
    }

    /// Returns a property that checks the client history, named `linearizable` or `valid_history` to suit the model.
    #[must_use]
    pub fn property<P: Protocol>(&self) -> Property<P> {
        let checker = self.clone();
        let (name, about) = match checker.model {
            Model::Register | Model::CasRegister | Model::MultiRegister | Model::Kv | Model::Mutex => {
                ("linearizable", "every operation appears to take effect at one instant between its call and its reply")
            }
            _ => ("valid_history", "the clients' history has no anomaly of its model"),
        };
        Property::on_trace(name, about, move || Recorder {
            checker: checker.clone(),
            history: History::default(),
            final_reads_from: None,
            pauses: Vec::new(),
            is_decided: false,
        })
    }
}

/// Builds a history from the trace. Each call is treated as a separate process, identified by the call's id.
#[derive(Clone)]
struct Recorder {
    checker: Checker,
    history: History,
    /// The time at which the plan's final reads have begun.
    final_reads_from: Option<u64>,
    /// The times since then at which they have paused for convergence.
    pauses: Vec<u64>,
    is_decided: bool,
}

#[derive(Deserialize)]
struct Invocation {
    f: String,
    #[serde(default)]
    value: Datum,
}

#[derive(Deserialize)]
struct Completion {
    r#type: Outcome,
    #[serde(default)]
    value: Datum,
}

impl History {
    /// Adds the invocation or the completion that an event of a simulation holds, if any. Calls have the form of
    /// [`Model::draw`], and each is a process of its own. A peer can also [publish](rumormill_core::Context::publish)
    /// one as [`INVOKED`]. Operations for which `has_result` is false complete with their arguments.
    ///
    /// # Errors
    /// When a reply is unreadable.
    pub fn observe(&mut self, event: &Event, has_result: fn(&Operation) -> bool) -> Result<(), String> {
        let time = event.time.as_nanos();
        let call = match (event.kind, &*event.name) {
            (Kind::Note, COMPLETED) => {
                let unreadable = |error| format!("the reply to #{} is unreadable: {error}", event.value);
                let Completion { r#type, value } = serde_json::from_str(&event.text).map_err(unreadable)?;
                let update = self.in_flight(event.value as i64).filter(|it| !has_result(it));
                let value = update.map_or(value, |update| update.argument.clone());
                self.complete(event.value as i64, r#type, value, time);
                None
            }
            (Kind::Note, INVOKED) => Some((event.value as i64, &*event.text)),
            (Kind::Fault, _) => ClientCall::in_event(event).map(|(call, _)| (call.id as i64, call.operation)),
            _ => None,
        };
        if let Some((id, Ok(Invocation { f, value }))) = call.map(|(id, call)| (id, serde_json::from_str(call))) {
            self.invoke(id, &f, value, time).id = id as u64;
        }
        Ok(())
    }
}

impl Analysis {
    /// Returns the verdict of a property: the first anomaly with its operations as `#ID`. With `is_set` it omits the
    /// results of reads, most of whose elements are unrelated.
    ///
    /// # Errors
    /// When there is an anomaly, or the checker has exceeded its limit. A history that only lacks reads passes.
    pub fn conclusion(&self, history: &History, is_set: bool) -> Result<(), Complaint> {
        if let Some(anomaly) = self.anomalies.first() {
            let operations = anomaly.operations.iter().map(|&index| &history.operations[index]);
            let label = |it: &Operation| if is_set && it.is_read() { it.f.clone() } else { it.label() };
            let calls = Vec::from_iter(
                operations.map(|operation| ClientCall { id: operation.id, operation: label(operation) }),
            );
            let list = Vec::from_iter(calls.iter().map(ToString::to_string)).join(", ");
            let text = format!("{}: {}: {list}", anomaly.name, anomaly.text);
            return Err(Complaint::anomaly(&anomaly.name, calls.iter().map(|call| call.id), text));
        }
        let why = self.undecided.as_ref().filter(|_| self.is_over_limit);
        why.map_or(Ok(()), |why| Err(Complaint::Undecided(why.trim_end_matches(RAISE_LIMIT).into())))
    }
}

impl Recorder {
    /// Returns the history that ends with the first final reads, and those that end with the reads after later pauses.
    fn histories(&self) -> impl Iterator<Item = Cow<'_, History>> {
        let later = self.pauses.iter().skip(1).filter(|_| self.checker.model == Model::SetFull).map(|time| Some(*time));
        [self.final_reads_from].into_iter().chain(later).map(|time| self.of_model(time))
    }

    fn of_model(&self, final_reads_from: Option<u64>) -> Cow<'_, History> {
        let mut history = Cow::Borrowed(&self.history);
        if self.checker.prefix.is_some() {
            history.to_mut().operations.retain(|it| self.checker.model.functions().contains(&&*it.f));
        }
        if let Some(time) = final_reads_from.filter(|_| self.checker.model == Model::SetFull) {
            end_with_converged_reads(&mut history.to_mut().operations, time);
        }
        if self.checker.model == Model::Bank {
            for &pause in &self.pauses {
                mark_converged_reads(&mut history.to_mut().operations, pause);
            }
        }
        history
    }
}

/// Marks the reads from `time` on as final, and ends the history before the next update, which has no time to spread.
fn end_with_converged_reads(operations: &mut Vec<Operation>, time: u64) {
    let is_late = |operation: &Operation| operation.times[0] >= time;
    if let Some(end) = operations.iter().find(|it| is_late(it) && !it.is_read()).map(|update| update.invoked) {
        // A read that overlaps the update may have its element.
        operations.retain(|it| if it.is_read() { it.completed.is_some_and(|at| at < end) } else { it.invoked < end });
    }
    operations.iter_mut().for_each(|it| it.is_final = is_late(it));
}

/// Marks the reads that follow the pause from `time` as final, until an update succeeds that has no time to spread.
fn mark_converged_reads(operations: &mut [Operation], time: u64) {
    let late_updates = operations.iter().filter(|operation| !operation.is_read() && operation.times[1] > time);
    let end = late_updates.filter_map(Operation::acknowledged).min().unwrap_or(usize::MAX);
    for operation in operations {
        operation.is_final |= operation.times[0] > time && operation.invoked < end;
    }
}

impl Monitor for Recorder {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        if event.kind == Kind::Fault && event.name == "final_reads" {
            self.final_reads_from = Some(event.time.as_nanos());
        }
        if event.kind == Kind::Fault && event.name == "convergence" && self.final_reads_from.is_some() {
            self.pauses.push(event.time.as_nanos());
        }
        let known = self.history.operations.len();
        // Record an update's argument as its value, and ignore the value in the reply.
        self.history.observe(event, |operation| operation.is_read() || operation.f == "txn")?;
        if let Some((invoked, prefix)) = self.history.operations.get_mut(known).zip(self.checker.prefix.as_ref()) {
            invoked.f = invoked.f.strip_prefix(prefix).unwrap_or_default().into();
        }
        Ok(())
    }

    fn end(&mut self) -> Result<(), String> {
        Ok(self.conclude()?)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        let unreadable = |error: BadInput| {
            Complaint::invalid(format!(
                "the checker cannot read a reply: {}. Reply as docs/reference/workloads.md shows for this workload",
                error.text
            ))
        };
        let mut is_decided = false;
        let verdict = self.histories().try_for_each(|history| {
            let analysis = self.checker.check(&history).map_err(unreadable)?;
            is_decided |= analysis.undecided.is_none();
            analysis.conclusion(&history, matches!(self.checker.model, Model::Set | Model::SetFull))
        });
        self.is_decided = is_decided;
        verdict
    }

    fn evidence(&self) -> Evidence {
        let history = self.of_model(self.final_reads_from);
        // A seed may leave a part of its workload out.
        if self.checker.prefix.is_some() && history.operations.iter().all(Operation::is_read) {
            return Evidence::seen_if(false);
        }
        let successes = history.operations.iter().filter(|operation| operation.outcome == Outcome::Ok);
        let observes = |f: &str| !["write", "put", "append", "add", "transfer", "enqueue"].contains(&f);
        match Evidence::of_history(successes.map(|it| (observes(&it.f), !it.is_read()))) {
            Evidence::Seen if !self.is_decided => Evidence::NeedsOperations("a successful read after its updates"),
            evidence => evidence,
        }
    }

    fn is_liveness(&self) -> bool {
        self.checker.model.is_eventual()
    }

    fn reads_only_history(&self) -> bool {
        true
    }

    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Note | Kind::Fault)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }
}

//! Exactly-once semantics: no update is applied twice, and no acknowledged update is lost.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Instant;

use super::sets::{Knowledge, Reason, Sets, Update};
use super::{Kind, Operation, OperationId, Replica, SessionHistory, Step, Value, Verdict};

/// Checks that no update is applied more than once, however often it was retried.
///
/// - No replica executes a call twice, or a call that no client made.
/// - A counter read is within the bounds implied by the updates invoked before it returned, each applied at most once.
///   In quiescence ([`SessionHistory::quiet`]) it equals the sum of the acknowledged updates, give or take the
///   unacknowledged ones.
/// - A set contains only members that were inserted. In quiescence it contains every member that was not removed later,
///   and none that was. Repeating an insert or a removal has no effect unless another update came between.
/// - In quiescence a register holds the newest write, if the store reports versions ([`Operation::version`]).
#[must_use]
pub fn exactly_once(history: &SessionHistory) -> Verdict {
    let operations = match history.sorted() {
        Ok(operations) => operations,
        Err(malformed) => return malformed.into(),
    };
    let calls = operations.iter().filter(|operation| operation.is_update());
    let calls: BTreeMap<OperationId, &Operation> = calls.map(|&operation| (operation.id, operation)).collect();
    let replicas = history.replicas.iter().try_fold(0, |sum, replica| Ok(sum + executed_once(replica, &calls)?));
    let found = replicas.and_then(|checked| Ok(checked + check_reads(&operations, history.quiet)?));
    match found {
        Ok(checked) => Verdict::Holds { checked },
        Err(violated) => violated,
    }
}

/// Checks that no acknowledged update is lost: at the end, every live replica has executed, or received by state
/// transfer, every update that was acknowledged before quiescence ([`SessionHistory::quiet`]).
#[must_use]
pub fn nothing_lost(history: &SessionHistory) -> Verdict {
    let Some(quiet) = history.quiet else {
        let why = "the start of quiescence is unknown; record it";
        return Verdict::Undecided { why: why.into() };
    };
    let answered = |operation: &&Operation| operation.returned.is_some_and(|returned| returned <= quiet);
    let updates: Vec<&Operation> =
        history.operations.iter().filter(|operation| operation.is_update()).filter(answered).collect();
    let up: Vec<&Replica> = history.replicas.iter().filter(|replica| replica.digest.is_some()).collect();
    if up.is_empty() && !updates.is_empty() {
        let why = "no live replica's executed calls are known; record the calls that replicas execute";
        return Verdict::Undecided { why: why.into() };
    }
    for replica in &up {
        let has = replica.has();
        if let Some(lost) = updates.iter().find(|update| !has.contains(&update.id)) {
            let text = format!("\"{lost}\" was acknowledged, but replica {} never executed it", replica.replica);
            return Verdict::violated("Lost", text, &[lost]);
        }
    }
    Verdict::Holds { checked: updates.len() * up.len() }
}

impl Replica {
    /// Returns the calls that the replica's final state includes.
    pub(super) fn has(&self) -> BTreeSet<OperationId> {
        let mut has = BTreeSet::new();
        for step in &self.steps {
            match step {
                Step::Executed(call) => _ = has.insert(*call),
                Step::Received(calls) => has = calls.iter().copied().collect(),
            }
        }
        has
    }
}

/// Checks that a replica executed each call at most once, and returns the number of executions.
fn executed_once(replica: &Replica, calls: &BTreeMap<OperationId, &Operation>) -> Result<usize, Verdict> {
    let (mut has, mut checked) = (BTreeSet::new(), 0);
    for step in &replica.steps {
        let call = match step {
            Step::Executed(call) => *call,
            Step::Received(received) => {
                has = received.iter().copied().collect();
                continue;
            }
        };
        checked += 1;
        let Some(operation) = calls.get(&call) else {
            let text =
                format!("replica {} executed the call {call}, an update that no client invoked", replica.replica);
            return Err(Verdict::violated("NobodyAsked", text, &[]));
        };
        if !has.insert(call) {
            let text = format!("replica {} executed \"{operation}\" ({call}) twice", replica.replica);
            return Err(Verdict::violated("Twice", text, &[operation]));
        }
    }
    Ok(checked)
}

/// Checks that reads of counters, sets and registers returned possible values, and returns the number checked.
fn check_reads(operations: &[&Operation], quiet: Option<Instant>) -> Result<usize, Verdict> {
    let mut updates: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| operation.is_update()) {
        updates.entry(operation.key()).or_default().push(operation);
    }
    let sets = Sets::new(operations);
    let mut checked = 0;
    for read in operations {
        let Some(returned) = read.returned else { continue };
        let is_final = quiet.is_some_and(|quiet| read.invoked >= quiet);
        let updates = updates.get(read.key()).map_or(&[][..], Vec::as_slice);
        let asked = updates.iter().filter(|update| update.invoked <= returned);
        // A read after quiescence must reflect every update that was acknowledged before quiescence.
        let must = |update: &Operation| is_final && update.returned.is_some_and(|answered| Some(answered) <= quiet);
        match &read.kind {
            Kind::Total { total, .. } => counter(read, *total, asked.map(|update| (*update, must(update))))?,
            Kind::Read { value, from, .. } if is_final => {
                newest(read, (value.as_ref(), *from), asked.map(|update| (*update, must(update))))?;
            }
            Kind::Members { .. } => {
                set(read, &sets, &TimeBounds { upto: returned, quiet: quiet.filter(|_| is_final) })?
            }
            _ => continue,
        }
        checked += 1;
    }
    Ok(checked)
}

/// Checks that a counter read is within bounds. `asked` pairs each update with whether the read must reflect it.
fn counter<'a>(
    read: &'a Operation,
    total: i64,
    asked: impl Iterator<Item = (&'a Operation, bool)>,
) -> Result<(), Verdict> {
    let (mut least, mut most, mut open) = (0_i128, 0_i128, Vec::new());
    for (update, must) in asked {
        let Kind::Add { by, .. } = update.kind else { continue };
        let by = i128::from(by);
        least += if must { by } else { by.min(0) };
        most += if must { by } else { by.max(0) };
        if !must && !update.is_answered() {
            open.push(update);
        }
    }
    if (least..=most).contains(&i128::from(total)) {
        return Ok(());
    }
    let between = if least == most { format!("exactly {least}") } else { format!("between {least} and {most}") };
    let unknown = match open.len() {
        0 => String::new(),
        count => format!(" ({count} with an unknown outcome)"),
    };
    let text = format!("{read}, but the invoked additions{unknown} sum to {between}");
    Err(Verdict::violated("WrongTotal", text, &[read]))
}

/// Checks that a final register read is not stale. `asked` pairs each update with whether the read must reflect it.
fn newest<'a>(
    read: &'a Operation,
    (value, from): (Option<&Value>, Option<OperationId>),
    asked: impl Iterator<Item = (&'a Operation, bool)>,
) -> Result<(), Verdict> {
    let writes: Vec<_> = asked.filter(|(update, _)| matches!(update.kind, Kind::Write { .. })).collect();
    let known = writes.iter().filter(|(_, must)| *must).map(|(write, _)| *write);
    let Some(newest) = known.max_by_key(|write| write.version) else { return Ok(()) };
    let wrote =
        |write: &Operation| matches!(&write.kind, Kind::Write { value: written, .. } if written.as_ref() == value);
    let explains = |write: &Operation| {
        let may_be_newest = write.version.is_none() || write.version >= newest.version;
        wrote(write) && may_be_newest && from.is_none_or(|from| from == write.id)
    };
    if writes.iter().any(|(write, _)| explains(write)) {
        return Ok(());
    }
    let text = format!("{read} after quiescence, although {newest}, which is newer and was acknowledged");
    Err(Verdict::violated("Lost", text, &[newest, read]))
}

/// Time bounds that determine which updates a set read may reflect, and which updates it must reflect.
struct TimeBounds {
    /// The read's response time.
    upto: Instant,
    /// The read must reflect the updates that were acknowledged by this time.
    quiet: Option<Instant>,
}

impl Knowledge for TimeBounds {
    fn is_known(&self, update: Update<'_>) -> bool {
        update.operation.returned.is_some_and(|answered| Some(answered) <= self.quiet)
    }

    fn is_possible(&self, update: Update<'_>) -> bool {
        update.operation.invoked <= self.upto
    }

    /// Orders updates by session order only, which avoids computing the causal order.
    fn is_before(&self, first: Update<'_>, second: Update<'_>) -> bool {
        let (first, second) = (first.operation, second.operation);
        first.is_answered() && first.id.session == second.id.session && first.id < second.id
    }
}

/// Checks that the members returned by a set read are possible.
fn set(read: &Operation, sets: &Sets<'_>, asked: &TimeBounds) -> Result<(), Verdict> {
    for (member, is_present, reason) in sets.reasons(read, asked) {
        let Reason::None(update) = reason else { continue };
        let with = if is_present { format!(", including {member},") } else { format!(" without {member}") };
        return Err(match update {
            Some(Update { operation: update, .. }) => {
                let text = format!("{read}{with} after quiescence, although {update} and that was acknowledged");
                Verdict::violated("Lost", text, &[update, read])
            }
            None => {
                let text = format!("{read}{with} but no operation inserted it");
                Verdict::violated("ThinAirRead", text, &[read])
            }
        });
    }
    Ok(())
}

//! Linearizability without a search, for keys to which no value is written twice, so that each read identifies its
//! write (Gibbons and Korach, "Testing Shared Memories", SIAM J. Comput. 26(4), 1997).
//!
//! A write and the reads of its value form a cluster, which is contiguous in any linearization. One cluster precedes
//! another if one of its operations returned before an operation of the other was invoked. A linearization exists
//! exactly when no two clusters precede each other and no value is read before it is written.

use std::collections::BTreeMap;

use super::super::{Kind, Operation, Value, Verdict};

/// A time in nanoseconds, wide enough to represent "before the start" and "never".
type Time = i128;

/// A write and the reads of its value.
struct Cluster<'a> {
    value: Option<&'a Value>,
    write: Option<&'a Operation>,
    /// The earliest response time in the cluster, and the operation that returned then.
    first: (Time, Option<&'a Operation>),
    /// The latest invocation time in the cluster, and the operation that was invoked then.
    last: (Time, &'a Operation),
}

/// Checks the operations on one key, which must be in session order. Returns `None` if the method does not apply: there
/// are operations other than reads and writes, a value is written twice, the key is deleted, or two operations are
/// ordered only by their session.
pub(super) fn check(operations: &[&Operation]) -> Option<Result<(), Verdict>> {
    let mut clusters: BTreeMap<Option<&Value>, Cluster<'_>> = BTreeMap::new();
    for &write in operations {
        let Kind::Write { value, .. } = &write.kind else { continue };
        let cluster = Cluster {
            value: value.as_ref(),
            write: Some(write),
            first: (returned_at(write), Some(write)),
            last: (invoked_at(write), write),
        };
        if value.is_none() || clusters.insert(value.as_ref(), cluster).is_some() {
            return None;
        }
    }
    for &read in operations.iter().filter(|operation| !operation.is_update()) {
        let Kind::Read { value, .. } = &read.kind else { return None };
        if value.is_none() && !clusters.contains_key(&None) {
            let initial =
                Cluster { value: None, write: None, first: (Time::MIN, None), last: (invoked_at(read), read) };
            clusters.insert(None, initial);
        }
        match clusters.get_mut(&value.as_ref()) {
            Some(cluster) => {
                if cluster.write.is_some_and(|write| returned_at(read) < invoked_at(write)) {
                    return Some(Err(never_written(read)));
                }
                cluster.add(read);
            }
            None => return Some(Err(never_written(read))),
        }
    }
    let only_reads_and_writes =
        |operation: &&Operation| matches!(operation.kind, Kind::Read { .. } | Kind::Write { .. });
    if !operations.iter().all(only_reads_and_writes) {
        return None;
    }
    match conflict(clusters.values().collect()) {
        Some((one, two)) => Some(Err(explain(one, two))),
        None if has_session_tie(operations) => None,
        None => Some(Ok(())),
    }
}

impl<'a> Cluster<'a> {
    fn add(&mut self, read: &'a Operation) {
        if returned_at(read) < self.first.0 {
            self.first = (returned_at(read), Some(read));
        }
        if invoked_at(read) > self.last.0 {
            self.last = (invoked_at(read), read);
        }
    }

    /// Returns whether the cluster has a forward zone: an interval during which the key must hold its value.
    fn is_forward(&self) -> bool {
        self.first.0 < self.last.0
    }

    fn is_before(&self, other: &Self) -> bool {
        self.first.0 < other.last.0
    }
}

/// Finds two clusters that must each precede the other. At least one of them has a forward zone.
fn conflict<'c, 'a>(clusters: Vec<&'c Cluster<'a>>) -> Option<(&'c Cluster<'a>, &'c Cluster<'a>)> {
    let (mut forward, backward): (Vec<_>, Vec<_>) = clusters.into_iter().partition(|cluster| cluster.is_forward());
    forward.sort_by_key(|cluster| cluster.first.0);
    if let Some(pair) = forward.windows(2).find(|pair| pair[1].is_before(pair[0])) {
        return Some((pair[0], pair[1]));
    }
    // The forward zones are now known to be disjoint. A cluster with a backward zone can therefore conflict only with
    // the last forward cluster that precedes it.
    backward.into_iter().find_map(|other| {
        let before = forward.partition_point(|cluster| cluster.is_before(other));
        let last = forward[..before].last()?;
        other.is_before(last).then_some((*last, other))
    })
}

/// Returns whether any operation's invocation time equals the response time of its session predecessor.
fn has_session_tie(operations: &[&Operation]) -> bool {
    operations
        .windows(2)
        .any(|pair| pair[0].id.session == pair[1].id.session && pair[0].returned == Some(pair[1].invoked))
}

fn invoked_at(operation: &Operation) -> Time {
    Time::from(operation.invoked.as_nanos())
}

fn returned_at(operation: &Operation) -> Time {
    operation.returned.map_or(Time::MAX, |returned| Time::from(returned.as_nanos()))
}

fn never_written(read: &Operation) -> Verdict {
    let text = format!("{}, but no write of that value had been invoked by then", describe(read));
    Verdict::violated("NotLinearizable", text, &[read])
}

fn explain(one: &Cluster<'_>, two: &Cluster<'_>) -> Verdict {
    let mut shown: Vec<&Operation> = Vec::new();
    let text = format!("{}; but {}", one.explain(two), two.explain(one));
    for operation in [one.first.1, Some(two.last.1), two.first.1, Some(one.last.1)].into_iter().flatten() {
        if !shown.iter().any(|known| known.id == operation.id) {
            shown.push(operation);
        }
    }
    Verdict::violated("NotLinearizable", text, &shown)
}

impl Cluster<'_> {
    /// Explains why this cluster precedes another.
    fn explain(&self, after: &Self) -> String {
        let name = |cluster: &Self| {
            cluster.value.map_or_else(|| "the absent value".into(), |value| format!("the value {value}"))
        };
        let (mine, theirs) = (name(self), name(after));
        let Some(first) = self.first.1 else {
            return format!("{mine} precedes {theirs}, because it is the initial state");
        };
        let (ended, began) = (seconds(self.first.0), seconds(after.last.0));
        let (first, last) = (describe(first), describe(after.last.1));
        format!("{mine} precedes {theirs}, because {first} (returned {ended} s) before {last} (invoked {began} s)")
    }
}

fn describe(operation: &Operation) -> String {
    format!("operation {} {}", operation.id, operation.deed())
}

fn seconds(time: Time) -> String {
    format!("{:.3}", time as f64 / 1e9)
}

//! The checker of the `kafka` workload: each key is a log in which every message has one offset.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::jepsen::{Analysis, Datum, History, Operation, Outcome};

/// A key and the (offset, message) pairs that one poll returned for it.
type Batch<'a> = (&'a Datum, Vec<(i64, &'a Datum)>);

fn batches(poll: &Operation) -> impl Iterator<Item = Batch<'_>> {
    let entries = poll.result.entries().filter(|_| poll.f == "poll" && poll.outcome == Outcome::Ok);
    entries.into_iter().flatten().map(|(key, messages)| {
        let pairs = messages.items().into_iter().flatten().filter_map(Datum::pair);
        (key, pairs.filter_map(|(offset, message)| Some((offset.int()?, message))).collect())
    })
}

/// Iterates over the sends as (index, (key, message), offset). Only acknowledged sends have an offset.
fn sends(history: &History) -> impl Iterator<Item = (usize, (&Datum, &Datum), Option<i64>)> {
    let sends = history.operations.iter().enumerate().filter(|(_, operation)| operation.f == "send");
    sends.filter_map(|(index, send)| Some((index, send.argument.pair()?, send.acknowledged().and(send.result.int()))))
}

/// Returns the acknowledged sends that never appear in a poll.
fn unseen(history: &History) -> impl Iterator<Item = (usize, &Datum, i64)> {
    let batches = history.operations.iter().flat_map(batches);
    let polled: BTreeSet<_> =
        batches.flat_map(|(key, batch)| batch.into_iter().map(move |record| (key, record.1))).collect();
    sends(history)
        .filter_map(move |(index, sent, offset)| Some((index, sent.0, offset.filter(|_| !polled.contains(&sent))?)))
}

/// Whether an operation is a poll that returned a message.
pub(super) fn has_messages(poll: &Operation) -> bool {
    batches(poll).any(|(_, batch)| !batch.is_empty())
}

pub(super) fn has_unseen(history: &History) -> bool {
    unseen(history).next().is_some()
}

/// Each key's observed offset-to-message mapping and its inverse, with the operation that first observed each pair.
#[derive(Default)]
struct Logs<'a> {
    messages: BTreeMap<(&'a Datum, i64), (&'a Datum, usize)>,
    offsets: BTreeMap<(&'a Datum, &'a Datum), (i64, usize)>,
    analysis: Analysis,
}

impl<'a> Logs<'a> {
    fn insert(&mut self, index: usize, key: &'a Datum, offset: i64, message: &'a Datum) {
        let (known, first) = *self.messages.entry((key, offset)).or_insert((message, index));
        if known != message {
            let text =
                || format!("key {key}: offset {offset} has the messages {} and {}", known.brief(), message.brief());
            self.analysis.report("inconsistent-offsets", [first, index], text);
        }
        let (known, first) = *self.offsets.entry((key, message)).or_insert((offset, index));
        if known != offset {
            let text = || format!("key {key}: {} has the offsets {known} and {offset}", message.brief());
            self.analysis.report("duplicate", [first, index], text);
        }
    }
}

/// Returns the highest offset of a key that a client may have committed before `observer` completed. A client commits
/// what it has polled, and a poll that has not succeeded may have had any messages.
fn highest_commit(polls: &[(usize, i64)], observer: &Operation) -> Option<i64> {
    let earlier =
        polls.iter().filter(|(invoked, _)| Some(*invoked) < observer.completed && *invoked != observer.invoked);
    earlier.map(|(_, offset)| *offset).max()
}

/// Returns for each key the polls that may have committed an offset, as (invocation, highest such offset).
fn commits(history: &History) -> BTreeMap<&Datum, Vec<(usize, i64)>> {
    let mut commits = BTreeMap::<_, Vec<_>>::new();
    for poll in history.operations.iter().filter(|operation| operation.f == "poll") {
        for (key, batch) in batches(poll) {
            commits.entry(key).or_default().extend(batch.last().map(|(offset, _)| (poll.invoked, *offset)));
        }
        if poll.outcome != Outcome::Ok {
            for (key, _) in poll.argument.entries().unwrap_or_default() {
                commits.entry(key).or_default().push((poll.invoked, i64::MAX));
            }
        }
    }
    commits
}

/// Checks that a consumer which starts at a key's committed offset misses no message that was not yet consumed. A node
/// lists that offset for an `assign`, and may start there when it is polled from offset 0.
fn check_starts<'a>(history: &'a History, logs: &mut Logs<'a>) {
    let commits = commits(history);
    for (index, operation) in history.operations.iter().enumerate() {
        let mut starts = Vec::new();
        for (key, batch) in batches(operation) {
            if asked_offset(operation, key) == Some(0) {
                starts.extend(batch.first().map(|(offset, _)| (key, *offset, "poll-skip", "a poll from 0 starts at")));
            }
        }
        if operation.f == "assign" && operation.outcome == Outcome::Ok {
            for (key, offset) in operation.result.entries().unwrap_or_default() {
                starts
                    .extend(offset.int().map(|offset| (key, offset, "uncommitted-offset", "the committed offset is")));
            }
        }
        for (key, start, name, what) in starts {
            let committed = commits.get(key).and_then(|polls| highest_commit(polls, operation));
            let skipped = logs.messages.range((key, i64::MIN)..(key, start)).next_back();
            if let Some((&(_, skipped), &(_, proof))) = skipped
                && committed < Some(skipped)
            {
                let text = || format!("key {key}: {what} {start}, although no client had consumed offset {skipped}");
                logs.analysis.report(name, [proof, index], text);
            }
        }
    }
}

fn asked_offset(poll: &Operation, key: &Datum) -> Option<i64> {
    poll.argument.get(key.text()?)?.int()
}

/// Checks a history. `node_of` returns the node that serves a process.
pub(super) fn check(history: &History, node_of: impl Fn(i64) -> usize) -> Analysis {
    let operations = &history.operations;
    let polls =
        || operations.iter().enumerate().flat_map(|(index, poll)| batches(poll).map(move |batch| (index, batch)));
    let mut logs = Logs::default();
    let mut senders = BTreeMap::new();
    let mut acknowledged = BTreeMap::<_, Vec<(i64, usize)>>::new();
    for (index, (key, message), offset) in sends(history) {
        senders.insert((key, message), index);
        let Some(offset) = offset else { continue };
        logs.insert(index, key, offset, message);
        // One client could have made any sequence of sends at a node, although a simulation has a client for each.
        let at_node = acknowledged.entry((node_of(operations[index].process), key)).or_default();
        let earlier = at_node.iter().filter(|(_, send)| operations[*send].completed < Some(operations[index].invoked));
        if let Some(&(last, before)) = earlier.max()
            && offset < last
        {
            let text = || format!("key {key}: successive sends at one node got offset {last}, then {offset}");
            logs.analysis.report("nonmonotonic-send", [before, index], text);
        }
        at_node.push((offset, index));
    }
    let mut highest = BTreeMap::new();
    for (index, (key, batch)) in polls() {
        for (offset, message) in batch {
            logs.insert(index, key, offset, message);
            highest.entry(key).and_modify(|known| *known = (offset, index).max(*known)).or_insert((offset, index));
            let send = senders.get(&(key, message)).copied();
            let (name, why) = match send.map(|send| &operations[send]) {
                Some(send) if send.outcome == Outcome::Fail => ("G1a", "its send failed"),
                Some(send) if Some(send.invoked) < operations[index].completed => continue,
                _ => ("precommitted-read", "it had not been sent"),
            };
            let text = || format!("key {key}: {} was polled, but {why}", message.brief());
            logs.analysis.report(name, send.into_iter().chain([index]), text);
        }
    }
    for (send, key, offset) in unseen(history) {
        let analysis = &mut logs.analysis;
        match highest.get(key).filter(|(highest, _)| *highest > offset) {
            Some(&(_, poll)) => analysis.report("lost-write", [send, poll], || {
                format!("key {key}: offset {offset} was never polled, although a later one was")
            }),
            None => analysis.report("unseen", [send], || format!("key {key}: offset {offset} was never polled")),
        }
    }
    for (index, (key, batch)) in polls() {
        let Logs { messages, analysis, .. } = &mut logs;
        let mut last = asked_offset(&operations[index], key).filter(|&asked| asked > 0).map(|asked| asked - 1);
        for (position, (offset, _)) in batch.into_iter().enumerate() {
            let Some(before) = last.replace(offset) else { continue };
            let scope = if position == 0 { "" } else { "int-" };
            if offset <= before {
                let text = || format!("key {key}: offset {offset} was polled after {before}");
                analysis.report(&format!("{scope}nonmonotonic-poll"), [index], text);
            } else if let Some(((_, skipped), (_, proof))) = messages.range((key, before + 1)..(key, offset)).next() {
                let text = || format!("key {key}: offset {offset} was polled after {before}, without {skipped}");
                analysis.report(&format!("{scope}poll-skip"), [*proof, index], text);
            }
        }
    }
    check_starts(history, &mut logs);
    let mut analysis = logs.analysis;
    analysis.checked = operations.iter().filter(|operation| operation.outcome == Outcome::Ok).count();
    analysis
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_anomaly_is_detected() {
        let send = |message, end: &str| format!("0 :invoke :send [:k {message}]\n0 :{}\n", end.replace(' ', " :send "));
        let poll = |from, messages| format!("1 :invoke :poll {{:k {from}}}\n1 :ok :poll {{:k [{messages}]}}\n");
        let assign = |offset| format!("1 :invoke :assign [:k]\n1 :ok :assign {{:k {offset}}}\n");
        let sent = send(7, "ok 0") + &send(8, "ok 2") + &send(9, "ok 3");
        let all = sent.clone() + &poll(0, "[0 7] [2 8] [3 9]");
        for (text, expected) in [
            (all.clone() + &poll(1, "[2 8]") + &poll(0, "[3 9]"), None),
            (sent.clone() + &poll(0, "[2 8] [3 9]"), Some("lost-write")),
            (sent.clone() + &poll(0, "[0 7] [2 8]"), Some("unseen")),
            (sent.clone() + &assign(0) + &poll(0, "[0 7]") + &assign(1) + &poll(0, "[2 8] [3 9]") + &assign(3), None),
            (sent.clone() + "2 :invoke :poll {:k 0}\n" + &poll(0, "[3 9]") + &poll(0, "[0 7] [2 8]"), None),
            (sent.clone() + &poll(0, "[3 9]") + &poll(0, "[0 7] [2 8]"), Some("poll-skip")),
            (sent + &poll(0, "[0 7]") + &assign(3) + &poll(1, "[2 8] [3 9]"), Some("uncommitted-offset")),
            (all.clone() + "2 :invoke :send [:k 6]\n2 :ok :send 1\n", Some("nonmonotonic-send")),
            (all.clone() + &send(6, "ok 3"), Some("inconsistent-offsets")),
            (all.clone() + &poll(4, "[4 9]"), Some("duplicate")),
            (all.clone() + &send(6, "ok 1"), Some("nonmonotonic-send")),
            (all.clone() + &send(6, "fail nil") + &poll(4, "[4 6]"), Some("G1a")),
            (all.clone() + &poll(4, "[4 6]") + &send(6, "info nil"), Some("precommitted-read")),
            (all.clone() + &poll(1, "[3 9]"), Some("poll-skip")),
            (all.clone() + &poll(0, "[0 7] [3 9]"), Some("int-poll-skip")),
            (all.clone() + &poll(3, "[2 8]"), Some("nonmonotonic-poll")),
            (all + &poll(0, "[3 9] [2 8]"), Some("int-nonmonotonic-poll")),
        ] {
            let analysis = check(&History::read(text.as_bytes(), None).unwrap(), |_| 0);
            assert_eq!(analysis.anomalies.first().map(|anomaly| &*anomaly.name), expected, "{text}");
        }
    }
}

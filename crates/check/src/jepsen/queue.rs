//! Checks queues as Jepsen's `total-queue` does: what goes in comes out, and nothing else does. Order does not matter.

use std::collections::BTreeMap;

use super::{Analysis, BadInput, Checker, Datum, Entry, Outcome};

/// The operations on one value.
#[derive(Default)]
struct Element<'a> {
    /// Those that have not failed.
    enqueues: Vec<&'a Entry<'a>>,
    dequeues: Vec<&'a Entry<'a>>,
}

#[derive(Default)]
struct Queue<'a> {
    elements: BTreeMap<&'a Datum, Element<'a>>,
    /// How many elements the operations with an unknown outcome may have taken.
    unknown: usize,
    /// The last operation that has taken elements or tried to, if it has left the queue empty.
    emptied: Option<&'a Entry<'a>>,
}

impl<'a> Queue<'a> {
    fn add(&mut self, entry: &'a Entry<'a>) -> Result<(), BadInput> {
        match (&*entry.operation.f, entry.operation.outcome) {
            ("enqueue" | "dequeue" | "drain", Outcome::Fail) => {}
            ("enqueue", _) => self.elements.entry(entry.value()).or_default().enqueues.push(entry),
            ("dequeue", Outcome::Info) => self.unknown = self.unknown.saturating_add(1),
            ("drain", Outcome::Info) => self.unknown = usize::MAX,
            ("dequeue", _) if *entry.result == Datum::Nil => self.emptied = Some(entry),
            ("dequeue", _) => {
                self.elements.entry(entry.result).or_default().dequeues.push(entry);
                self.emptied = None;
            }
            ("drain", _) => {
                for value in entry.result.items().ok_or_else(|| entry.expected("a list"))? {
                    self.elements.entry(value).or_default().dequeues.push(entry);
                }
                self.emptied = Some(entry);
            }
            _ => return Err(entry.expected("enqueue, dequeue or drain")),
        }
        Ok(())
    }

    fn check_deliveries(&self, checker: &Checker, analysis: &mut Analysis) {
        for (value, Element { enqueues, dequeues }) in &self.elements {
            analysis.checked += dequeues.len();
            let first = enqueues.first().map_or(usize::MAX, |entry| entry.operation.invoked);
            if let Some(early) = dequeues.iter().find(|entry| entry.operation.completed < Some(first)) {
                analysis
                    .report("unexpected", [early.index], || format!("{} came out, but had not gone in", value.brief()));
            } else if dequeues.len() > enqueues.len() && checker.is_exactly_once {
                let witness = dequeues.iter().map(|entry| entry.index).take(enqueues.len() + 1);
                analysis
                    .report("duplicate", witness, || format!("{} came out more often than it went in", value.brief()));
            } else if dequeues.len() > enqueues.len() {
                analysis.note("some elements were delivered again; the option exactly-once forbids that".into());
            }
        }
    }

    fn check_losses(&self, analysis: &mut Analysis) {
        let missing =
            self.elements.values().flat_map(|it| it.enqueues.iter().filter(|it| it.is_ok()).skip(it.dequeues.len()));
        let missing: Vec<&Entry<'_>> = missing.copied().collect();
        // Until the queue is seen to be empty after its last acknowledgement, an element may still be on its way.
        let settled =
            self.elements.values().flat_map(|it| &it.enqueues).filter_map(|it| it.operation.acknowledged()).max();
        let Some(first) = missing.first() else { return };
        match self.emptied.filter(|entry| Some(entry.operation.invoked) > settled) {
            None => analysis.undecided = Some("the queue was not drained; end the history with a drain".into()),
            Some(_) if self.unknown == usize::MAX => {
                analysis.undecided = Some("a drain with an unknown outcome may have taken the missing elements".into());
            }
            Some(_) if missing.len() <= self.unknown => analysis.note(format!(
                "not ruled out: {} lost elements, which dequeues with an unknown outcome may have taken",
                missing.len()
            )),
            Some(emptied) => analysis.report("lost", [first.index, emptied.index], || match self.unknown {
                0 => format!("the queue is empty, but {} never came out", first.value().brief()),
                unknown => format!(
                    "the queue is empty, but {} elements such as {} never came out, and dequeues with an unknown outcome \
                     can have taken only {unknown}",
                    missing.len(),
                    first.value().brief()
                ),
            }),
        }
    }
}

pub(super) fn check(checker: &Checker, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let mut queue = Queue::default();
    entries.iter().try_for_each(|entry| queue.add(entry))?;
    queue.check_deliveries(checker, analysis);
    queue.check_losses(analysis);
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::jepsen::{Checker, Datum, History, Outcome};

    /// Checks operations such as `+1` (enqueue), `-1` (dequeue) and `-` (empty). `?` marks an unknown outcome, and `!` a failure.
    fn verdict(workload: &str, operations: &str) -> String {
        let mut history = History::default();
        for (process, word) in (0..).zip(operations.split(' ')) {
            let value = word[1..].trim_end_matches(['?', '!']).parse().map_or(Datum::Nil, Datum::Int);
            let (f, argument) =
                if word.starts_with('+') { ("enqueue", value.clone()) } else { ("dequeue", Datum::Nil) };
            let outcome = match word.chars().last() {
                Some('?') => Outcome::Info,
                Some('!') => Outcome::Fail,
                _ => Outcome::Ok,
            };
            history.invoke(process, f, argument, 0);
            history.complete(process, outcome, value, 0);
        }
        let analysis = workload.parse::<Checker>().unwrap().check(&history).unwrap();
        let otherwise = if analysis.undecided.is_some() { "undecided" } else { "valid" };
        analysis.anomalies.first().map_or(otherwise.into(), |anomaly| anomaly.name.clone())
    }

    #[test]
    fn each_acknowledged_element_must_come_out_unless_an_unknown_dequeue_took_it() {
        for (operations, expected) in [
            ("+1 +2 -2 -1", "valid"),
            ("+1 +2? +3? -1 -3 -", "valid"),
            ("+1 - -1 -1", "valid"),
            ("+1 +2 -? -2 -", "valid"),
            ("+1 +2 +3 -? -2 -", "lost"),
            ("+1 +1 -1 -! -", "lost"),
            ("+1 +2 - -1", "undecided"),
            ("+1 -1 - +2", "undecided"),
            ("+1! -1", "unexpected"),
            ("-1 +1", "unexpected"),
        ] {
            assert_eq!(verdict("queue", operations), expected, "{operations}");
        }
        assert_eq!(verdict("queue exactly-once", "+1 -1 -1"), "duplicate");
    }
}

//! The checker of the counter model.

use super::{Analysis, BadInput, Checker, Datum, Entry, Outcome};

/// Checks that each read includes all additions that completed before it began. Concurrent additions are optional.
pub(super) fn check(checker: &Checker, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let initial = i128::from(checker.initial.int().unwrap_or(0));
    let (mut invoked, mut completed, mut reads) = (Vec::new(), Vec::new(), Vec::new());
    for entry in entries {
        let integer = |value: &Datum| value.int().map(i128::from).ok_or_else(|| entry.expected("an integer"));
        match (&*entry.operation.f, entry.operation.acknowledged()) {
            ("add", _) if entry.operation.outcome == Outcome::Fail => {}
            ("add", acknowledged) => {
                let delta = integer(entry.value())?;
                invoked.push((entry.operation.invoked, delta));
                completed.extend(acknowledged.map(|at| (at, delta)));
            }
            ("read", Some(at)) if *entry.result == Datum::Nil => reads.push((entry, at, 0)),
            ("read", Some(at)) => reads.push((entry, at, integer(entry.result)?)),
            ("read", None) => {}
            _ => return Err(entry.expected("add or read")),
        }
    }
    let (invoked, completed) = (Sums::new(invoked), Sums::new(completed));
    for (entry, end, value) in reads {
        let (possible, certain) = (invoked.before(end), completed.before(entry.operation.invoked));
        let (least, most) =
            (initial + certain.increments + possible.decrements, initial + possible.increments + certain.decrements);
        analysis.checked += 1;
        if !(least..=most).contains(&value) {
            analysis.report("out-of-bounds", [entry.index], || format!("the additions allow only {least} to {most}"));
        }
    }
    if analysis.anomalies.is_empty() {
        analysis.note("not ruled out: nonlinearizable reads within the bounds that concurrent additions allow".into());
    }
    Ok(())
}

#[derive(Clone, Copy, Default)]
struct Sum {
    increments: i128,
    decrements: i128,
}

/// Prefix sums of the added amounts, as (event index, sum up to that event).
struct Sums(Vec<(usize, Sum)>);

impl Sums {
    fn new(mut deltas: Vec<(usize, i128)>) -> Self {
        deltas.sort_unstable();
        let sums = deltas.into_iter().scan(Sum::default(), |sum, (at, delta)| {
            *if delta < 0 { &mut sum.decrements } else { &mut sum.increments } += delta;
            Some((at, *sum))
        });
        Self(sums.collect())
    }

    fn before(&self, event: usize) -> Sum {
        self.0[..self.0.partition_point(|(at, _)| *at < event)].last().map(|(_, sum)| *sum).unwrap_or_default()
    }
}

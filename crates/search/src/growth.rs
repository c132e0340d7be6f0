//! The coverage of a search over its runs.

use serde::{Deserialize, Serialize};

/// How the coverage of a search has grown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Growth {
    /// The number of all runs.
    pub runs: u64,
    /// The states, orders of messages, lines of logs and sites that the runs have reached.
    pub situations: Curve,
    /// The functions and edges that the runs have reached.
    pub code: Curve,
}

impl Growth {
    /// Counts a run, given the numbers of values that it was the first to reach.
    pub(super) fn add_run(&mut self, new_situations: u64, new_code: u64) {
        self.runs += 1;
        self.situations.add(self.runs, new_situations);
        self.code.add(self.runs, new_code);
    }
}

/// The number of distinct values as a function of the number of runs, as points `(runs, values)`. The points are a
/// sample of the runs that have reached new values, and include the last such run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Curve(pub Vec<(u64, u64)>);

impl Curve {
    /// Thins out the curve: a point is dropped if it follows the one before it by less than `runs / SPACING` runs.
    const SPACING: u64 = 20;

    fn add(&mut self, run: u64, new_values: u64) {
        if new_values == 0 {
            return;
        }
        let values = self.0.last().map_or(0, |(_, values)| *values) + new_values;
        if let [.., (earlier, _), (last, _)] = self.0[..]
            && last - earlier < run / Self::SPACING
        {
            self.0.pop();
        }
        self.0.push((run, values));
    }
}

#[test]
fn a_long_curve_stays_short_and_keeps_its_ends() {
    let mut curve = Curve::default();
    for run in 1..=1_000_000 {
        curve.add(run, if run <= 900_000 { 2 } else { 0 });
    }
    assert!(curve.0.len() < 300, "{}", curve.0.len());
    assert_eq!((curve.0[0], curve.0[curve.0.len() - 1]), ((1, 2), (900_000, 1_800_000)));
}

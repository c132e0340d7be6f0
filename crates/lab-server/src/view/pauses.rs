//! Determines which peers a multi-peer fault affects: the trace records the fault once, and the plan lists its peers.

use std::time::Duration;

use rumormill_core::plan::{Fault, Peers, Plan, Timed};

/// The planned and manual pause and resume faults of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Pauses {
    /// Each fault's time, whether it is a pause, and its peers. Sorted by time, with ties in plan order.
    all: Vec<(Duration, bool, Peers)>,
    /// Number of entries of `all` that have already appeared in the trace.
    seen: usize,
}

impl Pauses {
    /// Replaces the faults with those of `plan`, without resetting `seen`.
    pub fn set(&mut self, plan: &Plan) {
        self.all.clear();
        plan.faults.iter().for_each(|timed| self.add(timed));
    }

    /// Inserts a fault, which must be later than all faults seen so far.
    fn add(&mut self, timed: &Timed) {
        let (paused, peers) = match &timed.fault {
            Fault::Pause { peers } => (true, peers),
            Fault::Resume { peers } => (false, peers),
            _ => return,
        };
        let index = self.all.partition_point(|(known, ..)| *known <= timed.at);
        self.all.insert(index, (timed.at, paused, peers.clone()));
    }

    /// Consumes the next pause fault (or resume, if `paused` is false) and returns the peers that it affects.
    pub fn take(&mut self, paused: bool) -> Option<Peers> {
        let ahead = self.all.get(self.seen..)?;
        let next = ahead.iter().position(|(_, known, _)| *known == paused)?;
        self.seen += next + 1;
        Some(ahead[next].2.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pause(at_s: u64, peer: u32) -> Timed {
        Timed { at: Duration::from_secs(at_s), fault: Fault::Pause { peers: Peers::Numbers(vec![peer]) } }
    }

    #[test]
    fn manual_faults_are_inserted_in_time_order() {
        let mut pauses = Pauses::default();
        pauses.set(&Plan { faults: vec![pause(9, 9), pause(1, 1)], ..Plan::default() });
        assert_eq!(pauses.take(true), Some(Peers::Numbers(vec![1])));
        pauses.add(&pause(5, 5));
        let earlier = pauses.clone();
        assert_eq!(pauses.take(true), Some(Peers::Numbers(vec![5])));
        assert_eq!(pauses.take(false), None);
        assert_eq!(pauses.take(true), Some(Peers::Numbers(vec![9])));
        // A restored checkpoint receives the current plan, but skips the faults that it had already consumed.
        let mut again = earlier;
        again.set(&Plan { faults: vec![pause(9, 9), pause(1, 1), pause(5, 5)], ..Plan::default() });
        assert_eq!(again.take(true), Some(Peers::Numbers(vec![5])));
    }
}

//! What has become of a run's plan: the concrete plan that repeats the run, and the faults that never happened.

use std::time::Duration;

use rumormill_core::Outcome;
use rumormill_core::plan::{Fault, FinalReads, Peers, Plan, Timed};

use super::Engine;
use crate::event::{Layout, Simulable};
use crate::faults::ScheduledFault;

fn timed(scheduled: &ScheduledFault) -> Timed {
    Timed { at: Duration::from_nanos(scheduled.at), fault: scheduled.fault.clone() }
}

impl<P: Simulable, F: Layout<P>> Engine<P, F> {
    /// Returns the timeline and the director's outstanding entries, with or without the calls of the final reads.
    pub(super) fn plan_so_far(&self, has_final_calls: bool) -> Plan {
        let shard = &self.shards[0];
        let timeline = shard.timeline.iter().filter(|it| has_final_calls || !it.is_final).map(|it| timed(it));
        // A run that ends before its hosts are ready gets the plan of one in which they are ready just then.
        let mut released =
            shard.director.as_ref().filter(|director| !director.held().is_empty()).map(|director| director.duplicate());
        released.iter_mut().for_each(|director| director.release(self.scheduler.now()));
        let director = released.as_ref().or(shard.director.as_ref());
        let mut faults: Vec<Timed> = timeline.chain(director.iter().flat_map(|it| it.outstanding())).collect();
        faults.sort_by_key(|timed| timed.at);
        for timed in &mut faults {
            if let (Fault::SharedStart { until, .. }, Some(end)) =
                (&mut timed.fault, director.and_then(|it| it.shared_until()))
            {
                *until = Duration::from_nanos(end);
            }
        }
        if let Some(mut reads) = director.and_then(|director| director.outstanding_final_reads()) {
            if self.settings.plan.is_adaptive() {
                let last = faults.last().map_or(Duration::ZERO, |last| last.at).min(self.settings.time_limit);
                reads.at = reads.at.max(last + Duration::from_nanos(1));
            }
            faults.insert(faults.partition_point(|timed| timed.at <= reads.at), reads);
        }
        Plan { faults, ..self.settings.plan.clone() }
    }

    /// Returns a plan that repeats the run without a director. The calls of the final reads are then requests.
    pub fn scripted_plan(&self) -> Plan {
        let mut plan = self.plan_so_far(true);
        for timed in &mut plan.faults {
            if let Fault::FinalReads(FinalReads { peers, .. }) | Fault::AwaitReady { peers } = &mut timed.fault {
                *peers = Peers::Numbers(Vec::new());
            }
        }
        // Without this, a run that only its final reads kept going would complete before its violation.
        let is_kept_going = plan.final_reads().is_some() && self.shards[0].director.iter().any(|it| it.is_busy());
        if is_kept_going && self.scheduler.ended == Some(Outcome::Violated) {
            plan.faults.push(Timed { at: Duration::from_nanos(self.scheduler.now() + 1), fault: Fault::Wait });
        }
        plan
    }

    /// Returns the faults and requests that were due after the end, matched no peer, or waited in vain for their trigger.
    pub fn unapplied_faults(&self) -> Vec<Timed> {
        let shard = &self.shards[0];
        let late = shard.timeline.iter().zip(&shard.happened).filter(|(_, happened)| !**happened);
        let aimed = shard.director.iter().flat_map(|director| director.unapplied());
        late.map(|(it, _)| timed(it)).chain(aimed).filter(|timed| !timed.fault.is_scaffolding()).collect()
    }
}

//! A cancelled search ends even in a message storm, in which virtual time hardly advances.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rumormill_core::plan::{Latency, Plan};
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Topology};
use rumormill_sim::Settings;
use rumormill_sim::search::Search;

use crate::beacon::Beat;

static DELIVERED: AtomicU64 = AtomicU64::new(0);
static CANCEL: AtomicBool = AtomicBool::new(false);

/// Answers each message with two, and cancels the search at the thousandth delivery.
#[derive(Clone)]
struct Storm;

impl Protocol for Storm {
    type Config = ();
    type Message = Beat;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.send_to(1, Beat(0));
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, _: Beat) {
        let delivered = DELIVERED.fetch_add(1, Ordering::Relaxed);
        CANCEL.store(delivered >= 1000, Ordering::Relaxed);
        // The storm ends by itself, so that a regression fails the test instead of exhausting the memory.
        if delivered < 100_000 {
            (1..=2).for_each(|peer| cx.send_to(peer, Beat(0)));
        }
    }
}

impl Launch for Storm {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self
    }
}

#[test]
fn cancellation_interrupts_a_message_storm() {
    let mut plan = Plan::default();
    plan.network.latency = Latency::Constant(Duration::from_micros(10));
    let settings = |seed| Settings { plan: plan.clone(), topology: Topology::Full, ..Settings::new(seed, 2) };
    let findings = Search::new::<Storm>(1..=1, settings).threads(1).watch(|_| {}, &CANCEL).run();
    assert!(findings.is_cancelled && findings.finding.is_none() && findings.summary.seeds == 0, "{findings:?}");
    assert!((1000..2000).contains(&DELIVERED.load(Ordering::Relaxed)), "{DELIVERED:?}");
}

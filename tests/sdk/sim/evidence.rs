//! Searches that have found no violation and are still no pass: a checker cannot decide, or a branch storms.

use std::time::Duration;

use rumormill_core::plan::{Nemesis, Plan};
use rumormill_core::property::{Gap, Property, UNDECIDED, World};
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use rumormill_search::testing::{Failure, replay};
use rumormill_search::{Inconclusive, Search, Subject};
use rumormill_sim::Settings;
use serde::{Deserialize, Serialize};

use crate::beacon::{Beacon, settings};

fn inconclusive(search: &Search) -> Inconclusive {
    match search.check() {
        Err(Failure::Inconclusive(why)) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_checker_that_cannot_decide_has_found_no_violation() {
    let check = |_: &World<'_, Beacon>| Err(format!("{UNDECIDED}too many orders"));
    let subject = Subject::new(vec![Property::<Beacon>::eventually("hard", "it is hard to check", check)]);
    let search = Search::of(subject, 1..=2, |seed| Settings { seed, ..settings() });
    let why = inconclusive(&search);
    assert!(why.gap == Gap::Undecided && why.text.contains("seed 1: too many orders"), "{why}");
    assert_eq!(search.allow(Gap::Undecided).check().unwrap().vacuous, ["hard"]);
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Message {
    Hello,
    Alarm,
}

impl Wire for Message {}

/// Peer 1 greets peer 2 once. If the greeting arrives both before and after a restart, alarms multiply without end.
#[derive(Clone, Default, Serialize)]
struct Greeter {
    was_greeted: bool,
}

impl Protocol for Greeter {
    type Config = ();
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.was_greeted = cx.stored(b"greeted").is_some();
        if cx.me == PeerId(1) && cx.stored(b"booted").is_none() {
            cx.persist(b"booted", b"");
            cx.set_timer(Duration::from_millis(200), ());
        }
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.send(PeerId(2), Message::Hello);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, message: Message) {
        match message {
            Message::Hello if !self.was_greeted => cx.persist(b"greeted", b""),
            _ => cx.send_all(cx.neighbors.iter().copied(), &Message::Alarm),
        }
    }
}

impl Launch for Greeter {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::<Self>::always_each("quiet", "peer 1 is never greeted", |it| {
            it.seat.peerid > 1 || !it.state.was_greeted
        })]
    }
}

#[test]
fn a_storm_in_a_branch_is_named_and_comes_with_a_run_that_shows_it() {
    let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_secs(2)));
    let search = Search::new::<Greeter>(1..=64, |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 3) });
    let why = inconclusive(&search);
    // The limit of 100,000 comes on top of the events before the branch.
    let events = why.text.split(' ').filter_map(|word| word.parse::<u64>().ok()).max();
    assert!(why.gap == Gap::Storm && events.is_some_and(|events| (100_000..101_000).contains(&events)), "{why}");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, why.run.unwrap()).unwrap();
    let failure = replay::<Greeter>(&file).unwrap_err().to_string();
    assert!(failure.contains("no_storm"), "{failure}");
}

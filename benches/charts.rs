//! Event dispatch in a deep statechart, ours or statig's: `charts (rumormill | statig) PAIRS`.
//!
//! Two leaf states are nested five levels deep. Events alternate between a transition from one leaf to the other and an
//! event that the outermost state handles.

use std::hint::black_box;

use anyhow::{Result, bail, ensure};
use rumormill_charts::{Builder, Chart, Machine, State};
use statig::prelude::IntoStateMachineExt as _;

fn main() -> Result<()> {
    let [_, tool, pairs] = &Vec::from_iter(std::env::args())[..] else { bail!("usage: (rumormill | statig) PAIRS") };
    let pairs = pairs.parse()?;
    let counted = if tool == "rumormill" { rumormill(pairs) } else { statig(pairs) };
    ensure!(counted == pairs, "the chart has counted {counted} events");
    Ok(())
}

fn chart() -> Chart<u64> {
    let inner = |name, to| State::new(name).within("fourth").on("STEP").go(to);
    let around = |name, of| State::new(name).within(of);
    let first = State::new("first").on("COUNT").hook(|cx, _| *cx.data += 1);
    let states = [
        first,
        around("second", "first"),
        around("third", "second"),
        around("fourth", "third"),
        inner("left", "right"),
        inner("right", "left"),
    ];
    states.into_iter().fold(Chart::build("deep"), Builder::state).begin("left").expect("the chart is valid")
}

fn rumormill(pairs: u64) -> u64 {
    let chart = chart();
    let mut machine = Machine::start(&chart, 0);
    machine.instrument(false);
    for _ in 0..pairs {
        machine.handle(black_box("STEP"));
        machine.handle(black_box("COUNT"));
    }
    *machine.data()
}

fn statig(pairs: u64) -> u64 {
    let mut machine = theirs::Deep::default().state_machine();
    for _ in 0..pairs {
        machine.handle(black_box(&theirs::Event::Step));
        machine.handle(black_box(&theirs::Event::Count));
    }
    machine.count
}

/// The same chart in statig, where states are functions.
mod theirs {
    use statig::prelude::*;

    #[derive(Default)]
    pub struct Deep {
        pub count: u64,
    }

    pub enum Event {
        Step,
        Count,
    }

    #[state_machine(initial = "State::left()")]
    impl Deep {
        #[state(superstate = "fourth")]
        fn left(event: &Event) -> Outcome<State> {
            if matches!(event, Event::Step) { Transition(State::right()) } else { Super }
        }

        #[state(superstate = "fourth")]
        fn right(event: &Event) -> Outcome<State> {
            if matches!(event, Event::Step) { Transition(State::left()) } else { Super }
        }

        #[superstate(superstate = "third")]
        fn fourth() -> Outcome<State> {
            Super
        }

        #[superstate(superstate = "second")]
        fn third() -> Outcome<State> {
            Super
        }

        #[superstate(superstate = "first")]
        fn second() -> Outcome<State> {
            Super
        }

        #[superstate]
        fn first(&mut self, event: &Event) -> Outcome<State> {
            if matches!(event, Event::Step) {
                return Super;
            }
            self.count += 1;
            Handled
        }
    }
}

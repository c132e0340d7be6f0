//! Tests of statechart reconstruction.

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId, chart};

use super::super::*;
use super::{file_name, recorded};

#[derive(Default)]
struct EventList(Vec<Event>);

impl EventList {
    fn write(&mut self, time: u64, peer: u32, kind: Kind, name: &'static str, cause: Option<EventId>) -> EventId {
        let count = self.0.iter().filter(|event| event.id.peerid() == peer).count() as u64;
        let mut event = Event::new(EventId::new(peer, count), Instant::from_nanos(time), PeerId(peer.into()), kind);
        (event.name, event.cause, event.community) = (name.into(), cause, "lights".into());
        self.0.push(event.clone());
        event.id
    }

    /// Adds a timer event that makes the peer exit and enter these states.
    fn transition(
        &mut self,
        time: u64,
        peer: u32,
        trigger: &'static str,
        left: &[&'static str],
        entered: &[&'static str],
    ) {
        let cause = Some(self.write(time, peer, Kind::Timer, trigger, None));
        left.iter().for_each(|state| _ = self.write(time, peer, Kind::Exited, state, cause));
        entered.iter().for_each(|state| _ = self.write(time, peer, Kind::Entered, state, cause));
    }
}

fn lights() -> EventList {
    let mut list = EventList::default();
    for peer in 1..=3 {
        list.transition(0, peer, "start", &[], &["on", "red"]);
    }
    list.transition(10, 1, "tick", &["red"], &["green"]);
    list.transition(10, 2, "tick", &["red"], &["green"]);
    list.transition(20, 1, "tick", &["green"], &["red"]);
    list.transition(30, 1, "push", &["red"], &["green"]);
    list.transition(40, 2, "cut", &["green", "on"], &["off"]);
    list.write(50, 3, Kind::Crashed, "", None);
    list
}

fn now(chart: &SeenChart) -> Vec<(&str, u64)> {
    chart.states.iter().map(|state| (state.name.as_str(), state.peers_now)).collect()
}

#[test]
fn a_statechart_is_reconstructed_from_state_entries_and_exits() {
    let (_runs, run, _) = recorded(&lights().0, 2);
    let charts = run.charts(None);
    let [chart] = charts.charts.as_slice() else { panic!("{charts:?}") };
    assert_eq!((chart.name.as_str(), chart.initial.as_deref()), ("lights", Some("on")));
    assert_eq!(now(chart), [("on", 1), ("red", 0), ("green", 1), ("off", 1)]);
    let parents: Vec<Option<&str>> = chart.states.iter().map(|state| state.parent.as_deref()).collect();
    assert_eq!(parents, [None, Some("on"), Some("on"), None]);
    let transitions: Vec<_> = chart
        .transitions
        .iter()
        .map(|transition| {
            (transition.from.as_str(), transition.to.as_str(), transition.count, transition.triggers.as_slice())
        })
        .collect();
    let triggers = [("push".to_string(), 1), ("tick".to_string(), 2)];
    assert_eq!(transitions[0], ("on", "off", 1, &[("cut".to_string(), 1)][..]));
    assert_eq!(transitions[1], ("red", "green", 3, &[triggers[1].clone(), triggers[0].clone()][..]));
    assert_eq!(transitions[2], ("green", "red", 1, &[("tick".to_string(), 1)][..]));
    let of =
        |peer: u32| charts.peers[&peer].iter().map(|(chart, state)| format!("{chart}.{state}")).collect::<Vec<_>>();
    assert_eq!((of(1), of(2)), (vec!["lights.on".into(), "lights.green".into()], vec!["lights.off".to_string()]));
    assert!(of(3).is_empty(), "3 crashed");
}

#[test]
fn incremental_charts_read_each_segment_once() {
    let (_runs, mut run, _) = recorded(&lights().0, 3);
    let whole = run.charts(None);
    let [first, second, third] = [0, 1, 2].map(|number| run.folder().join(file_name(number)));
    let aside = third.with_extension("aside");
    std::fs::rename(&third, &aside).unwrap();
    run = Run::at(run.folder()).unwrap();
    let mut so_far = ChartsSoFar::default();
    assert_eq!(so_far.read(&run), run.charts(None));
    assert_ne!(run.charts(None), whole);
    // Segments that were already read are not needed again.
    [first, second].iter().for_each(|path| std::fs::remove_file(path).unwrap());
    std::fs::rename(&aside, &third).unwrap();
    run.refresh().unwrap();
    assert_eq!([so_far.read(&run), so_far.read(&run)], [whole.clone(), whole]);
}

#[test]
fn a_chart_at_a_given_time_ignores_later_events() {
    let (_runs, run, _) = recorded(&lights().0, 1);
    let charts = run.charts(Some(Instant::from_nanos(10)));
    assert_eq!(now(&charts.charts[0]), [("on", 3), ("red", 1), ("green", 2)]);
    assert_eq!(charts.charts[0].transitions.len(), 1);
}

#[test]
fn a_published_chart_adds_unvisited_states_and_transitions() {
    let (_runs, run, _) = recorded(&lights().0, 1);
    let mut chart = run.charts(Some(Instant::ZERO)).charts.remove(0);
    let published = chart::Chart::new("lights", "on").state("on").state_in("on", "red").state_in("on", "green");
    chart.publish(&published.state("broken").transition("red", "broken", "stone"));
    assert_eq!(now(&chart), [("on", 3), ("red", 3), ("green", 0), ("broken", 0)]);
    assert_eq!(chart.states[2].parent.as_deref(), Some("on"));
    let transition = &chart.transitions[0];
    assert_eq!((transition.from.as_str(), transition.to.as_str(), transition.count), ("red", "broken", 0));
    assert_eq!(transition.triggers, [("stone".to_string(), 0)]);
}

#[test]
fn the_ancestors_of_an_active_state_are_active() {
    let mut list = EventList::default();
    let cause = Some(list.write(0, 1, Kind::Started, "", None));
    list.write(1, 1, Kind::Entered, "red", cause);
    let indication = Some(list.write(2, 1, Kind::Indicated, "tick", None));
    list.write(2, 1, Kind::Exited, "red", indication);
    list.write(2, 1, Kind::Entered, "green", indication);
    let (_runs, run, _) = recorded(&list.0, 1);
    let mut charts = run.charts(None);
    assert_eq!(charts.charts[0].transitions[0].triggers, [("tick".to_string(), 1)]);
    let mut published = chart::Chart::new("lights", "on").state("on").state_in("on", "red").state_in("on", "green");
    published = published.state_in("loop", "loop");
    charts.complete(&published);
    assert_eq!(now(&charts.charts[0]), [("red", 0), ("green", 1), ("on", 1), ("loop", 0)]);
    let states: Vec<&str> = charts.peers[&1].iter().map(|(_, state)| state.as_str()).collect();
    assert_eq!(states, ["on", "green"]);
    // A chart that no peer uses contains only its published states.
    charts.complete(&chart::Chart::new("other", "green").state("green"));
    assert_eq!(now(&charts.charts[1]), [("green", 0)]);
}

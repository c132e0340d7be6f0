//! Tests of the export formats.

use proptest::prelude::*;
use rumormill_core::chart::{Chart, Entry, State, Transition};

use super::*;
use crate::State as Declared;

fn player() -> Chart {
    let region = |name, states: [&'static str; 2], signal| {
        let [first, second] = states;
        let first = Declared::<()>::new(first).on(signal).go(second);
        crate::Chart::build(name).state(first).state(Declared::new(second).ends()).begin(states[0]).unwrap()
    };
    let on = Declared::new("on").initial("idle").on("OFF").go("off").on("VOLUME").hook(|_, _| ());
    let playing = Declared::new("playing").within("on").region(region("sound", ["loud", "mute"], "MUTE"));
    let playing = playing.region(region("picture", ["dark", "bright day"], "LIGHT"));
    crate::Chart::build("a \"player\"")
        .state(on)
        .state(Declared::new("idle").within("on").on("PLAY").when(|(), _| true).go("playing"))
        .state(playing.on("done.state.playing").go("idle"))
        .state(Declared::new("off").on("ON").go_back("on").on("RESUME").go_back_deep("on"))
        .begin("on")
        .unwrap()
        .drawing()
}

#[test]
fn every_format_exports_states_regions_and_history() {
    insta::assert_snapshot!("player.mmd", mermaid(&player()));
    insta::assert_snapshot!("player.dot", dot(&player()));
    insta::assert_snapshot!("player.scxml", scxml(&player()));
    insta::assert_snapshot!("player.svg", svg(&player()).unwrap());
}

/// Generates arbitrary structures, including invalid ones.
fn structures() -> impl Strategy<Value = Chart> {
    let names = || prop_oneof!["[a-c]", "[a-c]", any::<String>()];
    let entry = prop::sample::select(vec![Entry::Initial, Entry::ShallowHistory, Entry::DeepHistory]);
    let few = || prop::collection::vec(names().prop_map(Into::into), 0..3);
    let state = (names(), prop::option::of(names()), prop::option::of("[r-s]"), few(), any::<bool>(), few());
    let state = state.prop_map(|(name, parent, region, initial, is_final, hooks)| State {
        name: name.into(),
        parent: parent.map(Into::into),
        region: region.map(Into::into),
        initial,
        is_final,
        hooks,
    });
    let transition = (names(), names(), names(), any::<bool>(), entry);
    let transition = transition.prop_map(|(from, to, trigger, is_guarded, entry)| Transition {
        from: from.into(),
        to: to.into(),
        trigger: trigger.into(),
        is_guarded,
        entry,
    });
    let parts = (names(), names(), prop::collection::vec(state, 0..8), prop::collection::vec(transition, 0..8));
    parts.prop_map(|(name, initial, states, transitions)| Chart { states, transitions, ..Chart::new(name, initial) })
}

proptest! {
    #[test]
    fn exports_of_arbitrary_charts_are_well_formed(chart in structures()) {
        let (scxml, dot, mermaid) = (scxml(&chart).to_string(), dot(&chart).to_string(), mermaid(&chart).to_string());
        let document = roxmltree::Document::parse(&scxml).unwrap();
        let elements = |names: &[&str]| document.descendants().filter(|it| names.contains(&it.tag_name().name())).count();
        prop_assert!(elements(&["state", "parallel", "final"]) >= chart.states.len());
        let svg = svg(&chart).unwrap().to_string();
        let document = roxmltree::Document::parse(&svg).unwrap();
        prop_assert!(document.descendants().filter(|it| it.has_tag_name("rect")).count() > chart.states.len());
        // Braces are balanced.
        let lines = |text: &str, begins: &str| text.lines().filter(|line| line.trim_start().starts_with(begins)).count();
        prop_assert_eq!(lines(&dot, "subgraph ") + 1, lines(&dot, "}"), "{}", dot);
        let inner = mermaid.lines().filter(|line| line.trim_start().starts_with("state ") && line.ends_with(" {")).count();
        prop_assert_eq!(inner, lines(&mermaid, "}"), "{}", mermaid);
    }
}

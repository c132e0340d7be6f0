//! Converts a chart to a plain description of its states and transitions, which traces and exporters use.

use std::borrow::Cow;

use rumormill_core::chart;

use crate::chart::{Chart, Id};

impl<D, P> Chart<D, P> {
    /// Returns the chart's structure, which [`export`](crate::export) converts to other formats.
    #[must_use]
    pub fn drawing(&self) -> chart::Chart {
        let mut drawing = chart::Chart::new(self.name, self.node(self.start).name);
        self.draw(&mut drawing, None);
        drawing
    }

    /// Adds all states to the drawing. If this chart is a region, `within` is the state that contains it.
    fn draw(&self, drawing: &mut chart::Chart, within: Option<&'static str>) {
        let inner = |outer: Option<Id>| self.ids().rev().filter(move |&id| self.parent(id) == outer);
        let mut ahead: Vec<Id> = inner(None).collect();
        while let Some(id) = ahead.pop() {
            drawing.states.push(self.draw_state(id, within));
            self.node(id).regions.iter().for_each(|region| region.draw(drawing, Some(self.node(id).name)));
            ahead.extend(inner(Some(id)));
        }
        self.ids().for_each(|id| self.draw_transitions(id, drawing));
    }

    fn draw_state(&self, id: Id, within: Option<&'static str>) -> chart::State {
        let node = self.node(id);
        let initial_states = node.regions.iter().map(|region| region.node(region.start).name);
        let hooks = node.rules.iter().filter(|(_, rules)| rules.iter().any(|rule| rule.target.is_none()));
        chart::State {
            name: node.name.into(),
            parent: node.parent.map(|parent| self.node(parent).name).or(within).map(Into::into),
            region: (node.parent.is_none() && within.is_some()).then_some(self.name.into()),
            initial: node
                .initial
                .map(|initial| self.node(initial).name)
                .into_iter()
                .chain(initial_states)
                .map(Into::into)
                .collect(),
            is_final: node.ends.is_some(),
            hooks: hooks.map(|(signal, _)| Cow::Borrowed(*signal)).collect(),
        }
    }

    fn draw_transitions(&self, id: Id, drawing: &mut chart::Chart) {
        let node = self.node(id);
        let transition_to = |to: Id| chart::Transition {
            from: node.name.into(),
            to: self.node(to).name.into(),
            ..chart::Transition::default()
        };
        for (signal, rules) in &node.rules {
            for rule in rules {
                let Some(target) = rule.target else { continue };
                let (trigger, is_guarded) = ((*signal).into(), rule.guard.is_some());
                drawing.transitions.push(chart::Transition {
                    trigger,
                    is_guarded,
                    entry: target.entry_kind,
                    ..transition_to(target.id)
                });
            }
        }
        // Transitions made by a handler function have no statically known trigger.
        let functions = node.function.iter().flat_map(|function| &function.targets);
        drawing.transitions.extend(functions.map(|&to| transition_to(to)));
    }
}

#[cfg(test)]
mod tests {
    use crate::{Chart, State};

    #[test]
    fn chart_structure_lists_parent_states_before_their_children() {
        let region = Chart::<()>::build("side").state(State::new("idle")).begin("idle").unwrap();
        let chart = Chart::<()>::build("it")
            .state(State::new("inner").within("outer").on("OUT").when(|(), _| true).go("other").on("X").hook(|_, _| ()))
            .state(State::new("other").region(region))
            .state(State::new("outer").initial("inner"))
            .begin("outer")
            .unwrap();
        let drawing = chart.drawing();
        let names: Vec<&str> = drawing.states.iter().map(|state| &*state.name).collect();
        assert_eq!((names, &*drawing.initial), (vec!["other", "idle", "outer", "inner"], "outer"));
        let [other, idle, outer, inner] = &drawing.states[..] else { panic!("{drawing:?}") };
        assert_eq!(
            (&other.initial[..], &outer.initial[..], &inner.hooks[..]),
            (&["idle".into()][..], &["inner".into()][..], &["X".into()][..])
        );
        assert_eq!((idle.parent.as_deref(), idle.region.as_deref()), (Some("other"), Some("side")));
        assert!(drawing.transitions.len() == 1 && drawing.transitions[0].is_guarded);
    }
}

//! The event processor (Samek 2008, section 4.3). miros discovers the state hierarchy by sending probe events to
//! states. A declared chart needs no probes, but the processor logs them anyway so that its spy log matches miros's.
//!
//! A state may have orthogonal regions: nested machines that share its data and are active while the state is. An event
//! is offered to every region first, and to the state itself only if no region handles it.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Serialize;

use crate::chart::{Chart, Id, Node, Target};
use crate::context::Cx;
use crate::event::Event;
use crate::handler::Answer;
use crate::transition::{Restored, Traversal};

const EMPTY: Cow<'static, str> = Cow::Borrowed("EMPTY_SIGNAL");

/// The active state of a machine or of one of its regions. For an exited region, the last active state.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Configuration {
    /// The innermost state.
    pub(crate) state: Id,
    /// The regions of each state that has been entered. Only those of `state` and its ancestors are active.
    pub(crate) regions: BTreeMap<Id, Vec<Configuration>>,
    /// For each target of a history transition, the innermost state that was active when the target was last exited.
    pub(crate) left: BTreeMap<Id, Id>,
}

impl Configuration {
    pub(crate) const fn new(state: Id) -> Self {
        Self { state, regions: BTreeMap::new(), left: BTreeMap::new() }
    }
}

impl<D, P> Chart<D, P> {
    /// Whether the named state is active in this configuration, including its regions.
    pub(crate) fn is_at(&self, configuration: &Configuration, state: &str) -> bool {
        self.ancestors(configuration.state).any(|id| {
            let mut regions = self.node(id).regions.iter().zip(configuration.regions.get(&id).into_iter().flatten());
            self.node(id).name == state || regions.any(|(region, configuration)| region.is_at(configuration, state))
        })
    }

    /// Whether this configuration is in a top-level final state.
    pub(crate) fn has_ended(&self, configuration: &Configuration) -> bool {
        let node = self.node(configuration.state);
        node.ends.is_some() && node.parent.is_none()
    }
}

/// Enters the chart's initial state, outermost ancestor first.
pub(crate) fn start<D, P>(chart: &Chart<D, P>, cx: &mut Cx<'_, D, P>) -> Configuration {
    let mut configuration = Configuration::new(chart.start);
    Traversal { chart, cx, configuration: &mut configuration, restored: Restored::Nothing }.begin(chart.start);
    configuration
}

/// Offers an event to the active state and then to its ancestors, until one handles it. Returns whether one did.
#[inline(always)]
pub(crate) fn dispatch<D, P>(
    chart: &Chart<D, P>,
    configuration: &mut Configuration,
    event: &Event<P>,
    cx: &mut Cx<'_, D, P>,
) -> bool {
    let (from, mut asked) = (configuration.state, Some(configuration.state));
    // With the spy log off, skip directly to the state that has a rule for the signal.
    let can_skip = !cx.spy.is_on && configuration.regions.is_empty() && !chart.has_functions;
    while let Some(mut id) = asked {
        let mut nth = None;
        if can_skip {
            let Some(handlers) = chart.node(id).handlers.iter().find(|(signal, ..)| is_same(signal, &event.signal))
            else {
                return false;
            };
            (id, nth) = (handlers.1, Some(handlers.2));
        }
        let node = chart.node(id);
        if !node.regions.is_empty() && offer(node, configuration.regions.get_mut(&id), event, cx) {
            return true;
        }
        cx.spy.log_call(&event.signal, node.name);
        asked = node.parent;
        match react(node, nth, event, cx) {
            Reaction::Nothing => {}
            Reaction::GuardFailed => cx.spy.log_call(&EMPTY, node.name),
            Reaction::Internal => {
                cx.spy.log_internal_transition(&event.signal, node.name);
                return true;
            }
            Reaction::Transition(target) => {
                Traversal { chart, cx, configuration, restored: Restored::Nothing }.follow(from, id, target);
                cx.spy.step(Some(&event.signal), chart.node(from).name, chart.node(configuration.state).name);
                return true;
            }
        }
    }
    false
}

/// Offers an event to all regions of a state, and returns whether any handled it.
#[cold]
fn offer<D, P>(
    node: &Node<D, P>,
    configurations: Option<&mut Vec<Configuration>>,
    event: &Event<P>,
    cx: &mut Cx<'_, D, P>,
) -> bool {
    let Some(configurations) = configurations else { return false };
    let had_ended = have_ended(node, configurations);
    let each = node.regions.iter().zip(&mut *configurations);
    let done = each.fold(false, |done, (chart, configuration)| dispatch(chart, configuration, event, cx) | done);
    if done && !had_ended {
        raise_completion(node, configurations, cx);
    }
    done
}

/// Whether all of a state's regions are in final states.
fn have_ended<D, P>(node: &Node<D, P>, configurations: &[Configuration]) -> bool {
    node.regions.iter().zip(configurations).all(|(chart, configuration)| chart.has_ended(configuration))
}

/// Queues a state's completion event if all its regions have completed.
pub(crate) fn raise_completion<D, P>(node: &Node<D, P>, configurations: &[Configuration], cx: &mut Cx<'_, D, P>) {
    let last = node
        .regions
        .iter()
        .zip(configurations)
        .next_back()
        .and_then(|(chart, configuration)| chart.node(configuration.state).ends);
    if let Some(ends) = last.filter(|_| have_ended(node, configurations)) {
        cx.raise_completion(ends(node.name));
    }
}

enum Reaction {
    /// The state does not handle the signal.
    Nothing,
    /// No guard held.
    GuardFailed,
    Internal,
    Transition(Target),
}

/// Runs a state's handler. `nth` is the index of its rules for this signal, if known.
#[inline]
fn react<D, P>(node: &Node<D, P>, nth: Option<usize>, event: &Event<P>, cx: &mut Cx<'_, D, P>) -> Reaction {
    let nth = nth.or_else(|| node.rules.iter().position(|(signal, _)| is_same(signal, &event.signal)));
    let mut rules = nth.iter().flat_map(|&nth| &node.rules[nth].1);
    let Some(rule) = rules.find(|rule| rule.guard.as_ref().is_none_or(|guard| guard(cx.data, event))) else {
        return match &node.function {
            Some(function) => match (function.run)(cx, event) {
                Answer::Super => Reaction::Nothing,
                Answer::Unhandled => Reaction::GuardFailed,
                Answer::Handled => Reaction::Internal,
                Answer::Trans(to) => {
                    function.targets.get(to.0).map_or(Reaction::Internal, |&id| Reaction::Transition(id.into()))
                }
            },
            None if nth.is_some() => Reaction::GuardFailed,
            None => Reaction::Nothing,
        };
    };
    if let Some(reaction) = &rule.reaction {
        reaction(cx, event);
    }
    rule.target.map_or(Reaction::Internal, Reaction::Transition)
}

/// Compares signal names, by pointer first because equal names are usually the same literal.
#[inline]
fn is_same(one: &str, other: &str) -> bool {
    std::ptr::eq(one, other) || one == other
}

#[cfg(test)]
mod tests {
    use crate::{Chart, Machine, State};

    type Log = Vec<&'static str>;

    /// Returns a state that logs its entries and exits.
    fn state(name: &'static str) -> State<Log> {
        let left: &'static str = String::leak(format!("-{name}"));
        State::<Log>::new(name).enter(move |cx| cx.data.push(name)).exit(move |cx| cx.data.push(left))
    }

    fn run(machine: &mut Machine<Log>, events: &[&'static str]) -> Log {
        let before = machine.data().len();
        events.iter().for_each(|&event| machine.post(event).unwrap());
        machine.run();
        machine.data()[before..].to_vec()
    }

    #[test]
    fn regions_get_events_first_and_are_entered_and_exited_with_their_parent() {
        let region = |names: [&'static str; 2], signal: &'static str| {
            let [first, second] = names;
            let first = state(first).on(signal).go(second).on("BOTH").go(second);
            Chart::build(signal).state(first).state(state(second)).begin(names[0]).unwrap()
        };
        let on = state("on").region(region(["a", "b"], "LEFT")).region(region(["c", "d"], "RIGHT"));
        let chart = Chart::build("it").state(on.on("OFF").go("off").on("LEFT").go("off"));
        let chart = chart.state(state("off").on("ON").go("on")).begin("on").unwrap();
        let mut machine = Machine::start(&chart, Log::new());
        assert_eq!(*machine.data(), ["on", "a", "c"]);
        assert_eq!(run(&mut machine, &["LEFT"]), ["-a", "b"]);
        assert!(machine.is_in("b") && machine.is_in("c") && !machine.is_in("a"));
        // No region handles the signal any more, so the enclosing state handles it.
        assert_eq!(run(&mut machine, &["LEFT"]), ["-c", "-b", "-on", "off"]);
        assert_eq!(
            run(&mut machine, &["ON", "BOTH", "OFF"]),
            ["-off", "on", "a", "c", "-a", "b", "-c", "d", "-d", "-b", "-on", "off"]
        );
    }

    #[test]
    fn history_transitions_restore_the_last_active_state() {
        let build = |deep: bool| {
            let work = state("work").initial("easy").on("BREAK").go("rest");
            let easy = state("easy").within("work").on("HARD").go("hard");
            let hard = state("hard").within("work").initial("begin");
            let begin = state("begin").within("hard").on("ON").go("end");
            let rest = state("rest").on("BACK");
            let rest = if deep { rest.go_back_deep("work") } else { rest.go_back("work") };
            let all = [work, easy, hard, begin, state("end").within("hard"), rest];
            all.into_iter().fold(Chart::build("it"), crate::Builder::state).begin("rest").unwrap()
        };
        for (deep, last) in [(false, "begin"), (true, "end")] {
            let mut machine = Machine::start(&build(deep), Log::new());
            assert_eq!(run(&mut machine, &["BACK"]), ["-rest", "work", "easy"], "there is no history yet");
            run(&mut machine, &["HARD", "ON", "BREAK"]);
            assert_eq!(run(&mut machine, &["BACK"]), ["-rest", "work", "hard", last]);
        }
    }

    #[test]
    fn final_substate_raises_a_completion_event() {
        let job = state("job").initial("doing").on("done.state.job").go("home");
        let chart = Chart::build("it").state(job).state(state("doing").within("job").on("OK").go("over"));
        let chart = chart.state(state("over").within("job").ends()).state(state("home")).begin("job").unwrap();
        let mut machine = Machine::start(&chart, Log::new());
        assert_eq!(run(&mut machine, &["OK"]), ["-doing", "over", "-over", "-job", "home"]);
        assert_eq!(machine.state(), "home");
    }
}

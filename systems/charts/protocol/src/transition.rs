//! Executes a transition: which states are exited and entered, and in which order (Samek 2008, section 4.3.7). As in
//! SCXML (section 3.13), regions are entered in document order and exited in reverse order.

use std::borrow::Cow;

use rumormill_core::chart::Entry;

use crate::chart::{Chart, Id, Node, Target};
use crate::context::Cx;
use crate::processor::{Configuration, raise_completion};

const ENTRY: Cow<'static, str> = Cow::Borrowed("ENTRY_SIGNAL");
const EXIT: Cow<'static, str> = Cow::Borrowed("EXIT_SIGNAL");
const INIT: Cow<'static, str> = Cow::Borrowed("INIT_SIGNAL");
const SEARCH: Cow<'static, str> = Cow::Borrowed("SEARCH_FOR_SUPER_SIGNAL");

/// The states whose regions are restored from history instead of restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restored {
    Nothing,
    /// Restore the regions of this state and of its descendants.
    Within(Id),
    All,
}

/// A transition in progress. The `inline` attributes keep rare steps out of the code of a transition between siblings.
pub(crate) struct Traversal<'a, 'b, 'c, D, P> {
    pub(crate) chart: &'a Chart<D, P>,
    pub(crate) cx: &'b mut Cx<'c, D, P>,
    pub(crate) configuration: &'b mut Configuration,
    pub(crate) restored: Restored,
}

impl<'a, D, P> Traversal<'a, '_, '_, D, P> {
    fn node(&self, id: Id) -> &'a Node<D, P> {
        self.chart.node(id)
    }

    /// Enters a state from the top level, and follows its initial transitions.
    pub(crate) fn begin(&mut self, target: Id) {
        self.enter_within(None, target);
        self.follow_initial(target);
    }

    /// Takes a transition declared on `source`, starting from the innermost active state `from`.
    #[inline(never)]
    pub(crate) fn follow(&mut self, from: Id, source: Id, target: Target) {
        // Exit before resolving the target, because this exit may record the history that the transition uses.
        self.exit_up_to(from, source);
        if target.id == source && target.entry_kind != Entry::Initial {
            let around = self.exit_to_parent(source);
            let target = self.resolve(target);
            self.enter_within(around, target);
            return self.follow_initial(target);
        }
        let target = self.resolve(target);
        self.go(source, target);
        self.follow_initial(target);
    }

    /// Returns the state to enter: the target itself or, for a history transition, its last active substate.
    fn resolve(&mut self, Target { id, entry_kind }: Target) -> Id {
        if entry_kind == Entry::Initial {
            return id;
        }
        let Some(&left) = self.configuration.left.get(&id) else { return id };
        if entry_kind == Entry::DeepHistory {
            self.restored = Restored::Within(id);
            return left;
        }
        self.chart.ancestors(left).find(|&inner| self.chart.parent(inner) == Some(id)).unwrap_or(id)
    }

    #[inline(always)]
    fn enter(&mut self, id: Id) {
        let node = self.node(id);
        self.cx.spy.log_call(&ENTRY, node.name);
        self.cx.spy.moved(true, node.name);
        if let Some(action) = &node.enter {
            action(self.cx);
        }
        let around = node.parent.map(|around| self.node(around).name);
        if let (Some(ends), Some(around)) = (node.ends, around.or(self.chart.is_region.then_some(self.chart.name))) {
            self.cx.raise_completion(ends(around));
        }
        if !node.regions.is_empty() {
            self.enter_regions(id);
        }
    }

    /// Starts the regions of an entered state, or restores them from history.
    #[cold]
    fn enter_regions(&mut self, id: Id) {
        let regions = &self.node(id).regions;
        let is_restored = match self.restored {
            Restored::Nothing => false,
            Restored::Within(outer) => self.chart.ancestors(id).any(|id| id == outer),
            Restored::All => true,
        };
        let before = self.configuration.regions.remove(&id);
        let mut configurations =
            before.unwrap_or_else(|| regions.iter().map(|region| Configuration::new(region.start)).collect());
        for (chart, configuration) in regions.iter().zip(&mut configurations) {
            let (target, restored) =
                if is_restored { (configuration.state, Restored::All) } else { (chart.start, Restored::Nothing) };
            Traversal { chart, cx: self.cx, configuration, restored }.begin(target);
        }
        raise_completion(self.node(id), &configurations, self.cx);
        self.configuration.regions.insert(id, configurations);
    }

    /// Exits a state, and returns whether it has an exit action.
    #[inline(always)]
    fn exit(&mut self, id: Id) -> bool {
        let node = self.node(id);
        if !node.regions.is_empty() {
            self.exit_regions(id);
        }
        if node.has_history {
            self.configuration.left.insert(id, self.configuration.state);
        }
        self.cx.spy.log_call(&EXIT, node.name);
        self.cx.spy.moved(false, node.name);
        if let Some(action) = &node.exit {
            action(self.cx);
        }
        node.exit.is_some()
    }

    /// Exits a state's regions in reverse order, each from its innermost state outwards.
    #[cold]
    fn exit_regions(&mut self, id: Id) {
        let mut configurations = self.configuration.regions.remove(&id).unwrap_or_default();
        for (chart, configuration) in self.node(id).regions.iter().zip(&mut configurations).rev() {
            let mut at = Some(configuration.state);
            let mut traversal = Traversal { chart, cx: self.cx, configuration, restored: Restored::Nothing };
            while let Some(id) = at {
                at = traversal.exit_to_parent(id);
            }
        }
        self.configuration.regions.insert(id, configurations);
    }

    /// Returns a state's parent, and logs the probe event that miros would send to find it.
    fn search(&mut self, id: Id) -> Option<Id> {
        let node = self.node(id);
        self.cx.spy.log_call(&SEARCH, node.name);
        node.parent
    }

    /// Exits a state and returns its parent.
    fn exit_to_parent(&mut self, id: Id) -> Option<Id> {
        if self.exit(id) { self.search(id) } else { self.chart.parent(id) }
    }

    /// Exits the states from `from` up to, but not including, `source`.
    fn exit_up_to(&mut self, from: Id, source: Id) {
        let mut at = from;
        while at != source {
            let Some(parent) = self.exit_to_parent(at) else { return };
            at = parent;
        }
    }

    /// Enters the states below `outer` down to `target`, outermost first.
    #[inline(never)]
    fn enter_within(&mut self, outer: Option<Id>, target: Id) {
        let (mut path, mut around) = (vec![target], self.search(target));
        while around != outer
            && let Some(id) = around
        {
            path.push(id);
            around = self.search(id);
        }
        path.into_iter().rev().for_each(|id| self.enter(id));
    }

    /// Follows initial transitions down from the entered state `at`, and makes the innermost state the active one.
    fn follow_initial(&mut self, mut at: Id) {
        loop {
            let node = self.node(at);
            self.cx.spy.log_call(&INIT, node.name);
            let Some(initial) = node.initial else { break };
            self.enter_within(Some(at), initial);
            at = initial;
        }
        self.configuration.state = at;
    }

    /// Exits `source` and enters `target`. If one is an ancestor of the other, it stays active (a local transition).
    fn go(&mut self, source: Id, target: Id) {
        if source == target {
            self.exit(source);
            return self.enter(target);
        }
        let target_parent = self.search(target);
        if target_parent == Some(source) {
            return self.enter(target);
        }
        let source_parent = self.search(source);
        if source_parent == target_parent {
            self.exit(source);
            return self.enter(target);
        }
        if source_parent == Some(target) {
            self.exit(source);
            return;
        }
        self.go_general(source, source_parent, target, target_parent);
    }

    /// Performs a transition between states that are neither siblings nor parent and child.
    #[inline(never)]
    fn go_general(&mut self, source: Id, source_parent: Option<Id>, target: Id, target_parent: Option<Id>) {
        // Collect the target's ancestors, stopping at the source if it is one of them.
        let (mut path, mut around) = (vec![target], target_parent);
        while let Some(id) = around.filter(|&id| id != source) {
            path.push(id);
            around = self.search(id);
        }
        if around.is_none() {
            self.exit(source);
            let mut left = source_parent;
            while let Some(id) = left.filter(|id| !path.contains(id)) {
                left = self.exit_to_parent(id);
            }
            // Common ancestors are not entered again.
            let common = path.iter().position(|&id| Some(id) == left).unwrap_or(path.len());
            path.truncate(common);
        }
        path.into_iter().rev().for_each(|id| self.enter(id));
    }
}

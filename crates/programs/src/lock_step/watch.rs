//! The checks and coverage items that a child evaluates after each activation without being asked.
//!
//! The simulator asks the same questions after every activation, and a round trip costs more than most answers. So the
//! host adds each question to the child's watch, and the child sends the answers along with the effects. The host uses
//! such an answer only if the child had the right inputs, and otherwise asks again. Watching therefore changes no run.

use std::sync::Arc;

use rumormill_sim::lock_step::wire::Handle;
use serde::{Deserialize, Serialize};

/// What a child evaluates after an activation.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(super) struct Watch {
    /// The index of each property, and the handle of its memory.
    pub(super) checks: Vec<(usize, Handle)>,
    /// The indices of coverage items.
    pub(super) coverage: Vec<usize>,
    /// All peers and whether each is up, or nothing if no question is about all peers.
    pub(super) world: Vec<(Handle, bool)>,
}

/// The answers to a [`Watch`]. A child sends no such line if it would be empty.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Watched {
    /// The properties that do not hold, with their messages.
    violated: Vec<(usize, String)>,
    /// The values of the coverage items that the child evaluated.
    covered: Vec<(usize, Vec<u64>)>,
}

/// The answers that came with an activation, and the watch that was then in effect.
#[derive(Default)]
pub(super) struct Answers(Option<(Arc<Watch>, Watched)>);

/// A check or a coverage item.
#[derive(Clone, Copy)]
pub(super) enum Question {
    Check { property: usize, memory: Handle },
    Cover { item: usize },
}

impl Watch {
    /// Returns this watch with one more question. A `world` that is not empty replaces the current one.
    pub(super) fn with(&self, question: Question, world: &[(Handle, bool)]) -> Self {
        let mut watch = self.clone();
        match question {
            Question::Check { property, memory } => {
                watch.checks.retain(|(known, _)| *known != property);
                watch.checks.push((property, memory));
                watch.checks.sort_unstable();
            }
            Question::Cover { item } if !watch.coverage.contains(&item) => watch.coverage.push(item),
            Question::Cover { .. } => {}
        }
        if !world.is_empty() {
            watch.world = world.into();
        }
        watch
    }
}

impl Answers {
    /// A child evaluates nothing after the activation of a peer that is not in the world, such as a restarted one.
    pub(super) fn new(watch: &Arc<Watch>, peer: Handle, watched: Watched) -> Self {
        let is_watched = watch.world.is_empty() || watch.world.iter().any(|(handle, _)| *handle == peer);
        Self(is_watched.then(|| (Arc::clone(watch), watched)))
    }

    /// Returns the answers, unless the question depends on a `world` other than the one that the child used.
    fn given(&self, world: &[(Handle, bool)]) -> Option<&(Arc<Watch>, Watched)> {
        self.0.as_ref().filter(|(watch, _)| world.is_empty() || watch.world == world)
    }

    /// Returns the verdict of a check, if it is known. `world` is empty if the check does not read it.
    pub(super) fn verdict(
        &self,
        property: usize,
        memory: Handle,
        world: &[(Handle, bool)],
    ) -> Option<Result<(), String>> {
        let (_, watched) = self.given(world).filter(|(watch, _)| watch.checks.contains(&(property, memory)))?;
        let violation = watched.violated.iter().find(|(violated, _)| *violated == property);
        Some(violation.map_or(Ok(()), |(_, text)| Err(text.clone())))
    }

    /// Returns the values of a coverage item, if they are known.
    pub(super) fn values(&self, item: usize, world: &[(Handle, bool)]) -> Option<&[u64]> {
        let (_, watched) = self.given(world)?;
        watched.covered.iter().find(|(covered, _)| *covered == item).map(|(_, values)| &values[..])
    }
}

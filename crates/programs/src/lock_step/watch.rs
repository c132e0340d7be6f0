//! The watch: the property checks and coverage items that a child process evaluates after every activation.
//!
//! The simulator makes the same queries after every activation, and a round trip costs more than evaluating most of
//! them. So the host adds each query to the child's watch, and the child sends the results along with the effects. The
//! host uses a result only if the child had the right inputs, and otherwise repeats the query. A watch therefore never
//! changes the outcome of a run.

use std::sync::Arc;

use rumormill_search::lock_step::wire::{Check, Handle};
use serde::{Deserialize, Serialize};

/// The property checks and coverage items that a child process evaluates after every activation.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(super) struct Watch {
    /// The configuration of the peers to whose activations the watch applies.
    pub(super) config: Handle,
    /// The properties to check, as (property index, handle of the property's state).
    pub(super) checks: Vec<(usize, Handle)>,
    /// The indices of coverage items.
    pub(super) coverage: Vec<usize>,
    /// Each peer's handle and whether the peer is up. Empty if no check or coverage item reads all peers.
    pub(super) world: Vec<(Handle, bool)>,
}

/// The results of evaluating a [`Watch`]. The child omits this message if there are no results.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Watched {
    /// The properties that do not hold, with their messages.
    violated: Vec<(usize, String)>,
    /// The values of the coverage items that the child evaluated.
    covered: Vec<(usize, Vec<u64>)>,
}

/// The watch results that the child sent with an activation's reply, and the watch that produced them.
#[derive(Default)]
pub(super) struct Answers(Option<(Arc<Watch>, Watched)>);

/// A property check or a coverage item that can be added to a watch.
#[derive(Clone, Copy)]
pub(super) enum Question {
    Check { property: usize, memory: Handle },
    Cover { item: usize },
}

impl Watch {
    /// Adds `question` to the current watch, or starts a new one if the configuration has changed. A non-empty `world`
    /// replaces the peer list.
    pub(super) fn extend(current: Option<&Self>, question: Question, Check { config, world, .. }: &Check) -> Self {
        let current = current.filter(|watch| watch.config == *config).cloned();
        let mut watch = current.unwrap_or(Self { config: *config, ..Self::default() });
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
            watch.world.clone_from(world);
        }
        watch
    }
}

impl Answers {
    /// Discards the results if `peer` is missing from the watch's peer list (for example after a restart), because the
    /// child evaluates nothing for such a peer.
    pub(super) fn new(watch: Option<&Arc<Watch>>, peer: Handle, watched: Watched) -> Self {
        let watch =
            watch.filter(|watch| watch.world.is_empty() || watch.world.iter().any(|(handle, _)| *handle == peer));
        Self(watch.map(|watch| (Arc::clone(watch), watched)))
    }

    /// Returns the results, unless they are for another configuration, or a peer list other than a non-empty `world`.
    fn given(&self, config: Handle, world: &[(Handle, bool)]) -> Option<&(Arc<Watch>, Watched)> {
        self.0.as_ref().filter(|(watch, _)| watch.config == config && (world.is_empty() || watch.world == world))
    }

    /// Returns the result of a property check, if known. `world` is empty if the property does not read all peers.
    pub(super) fn verdict(
        &self,
        &Check { property, memory, config, .. }: &Check,
        world: &[(Handle, bool)],
    ) -> Option<Result<(), String>> {
        let (_, watched) = self.given(config, world).filter(|(watch, _)| watch.checks.contains(&(property, memory)))?;
        let violation = watched.violated.iter().find(|(violated, _)| *violated == property);
        Some(violation.map_or(Ok(()), |(_, text)| Err(text.clone())))
    }

    /// Returns the values of a coverage item, if they are known.
    pub(super) fn values(&self, check: &Check) -> Option<&[u64]> {
        let (_, watched) = self.given(check.config, &check.world)?;
        watched.covered.iter().find(|(item, _)| *item == check.property).map(|(_, values)| &values[..])
    }
}

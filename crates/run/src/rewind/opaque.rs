//! Rewinds states that cannot be cloned, by running the simulation again.

use std::any::Any;
use std::sync::Arc;

use rumormill_core::dynamic::Dynamic;
use rumormill_core::secrets::Masks;
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat};
use rumormill_sim::{Retrace, Settings, Simulate};

use super::cache::{Cache, view};
use super::{Rewind, Tree};
use crate::SimulateError;

/// Creates a rewindable run without checkpoints.
pub(crate) fn rerunning<P: Simulate>(
    configure: impl Fn(&Parameters) -> Result<P::Config, ParameterError> + Send + Sync + 'static,
    settings: Settings,
    masks: Masks,
) -> Result<Box<dyn Rewind>, SimulateError> {
    let settings = Settings { threads: 1, ..settings };
    let prepare = Arc::new(move || configure(&settings.parameters).map(|config| (config, settings.clone())));
    let prepare_capture = Arc::clone(&prepare);
    let start = move || -> Result<Retrace<dyn Any>, SimulateError> {
        let (config, settings) = prepare()?;
        Ok(Retrace::copying_with::<P>(config, settings, |state| Dynamic::new(Viewed(view::<P>(state.as_any()))))?)
    };
    let mut cache = Cache::new(start()?, tree_of::<P>);
    cache.masks = masks;
    cache.restart = Some(Box::new(move || start().ok()));
    cache.capture = Some(Box::new(move |until, sink| {
        let (config, settings) = prepare_capture().ok()?;
        Retrace::<P>::capture::<P>(config, settings, until, sink).ok()
    }));
    Ok(Box::new(cache))
}

/// Returns the display tree of a live state, or of one that was saved as [`Viewed`].
fn tree_of<P: Simulate>(state: &dyn Any) -> Option<Tree> {
    let tree = match state.downcast_ref() {
        Some(Viewed(saved)) => saved.clone(),
        None => view::<P>(state),
    };
    Some(tree.unwrap_or_else(|| Tree::leaf("implement Launch::debug_view to see it")))
}

/// A display tree of a peer's state, saved in place of a clone. It implements `Protocol` only to fit into a `Dynamic`.
struct Viewed(Option<Tree>);

impl Protocol for Viewed {
    type Config = ();
    type Message = Never;
    type Timer = Never;
    type Request = Never;
    type Indication = Never;

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}
}

impl Launch for Viewed {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self(None)
    }
}

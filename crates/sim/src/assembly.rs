//! The one place where the engine is instantiated.
//!
//! By default a protocol runs as a [`Dynamic`], on an engine that [`unrecorded`] and [`recorded`] compile into this
//! crate. They must stay non-generic and out of line: otherwise every protocol's crate compiles the engine again.

use rumormill_core::Protocol;
use rumormill_core::dynamic::{self, Dynamic};

use crate::engine::save::{BodyOf, Head};
use crate::engine::{CheckedEngine, Control, ErasedLayout, TypedControl};
use crate::event::{Boxed, Inline, Layout, Shape, fits};
use crate::monitor::Checks;
use crate::recording::{Recording, Silent, Tracing};
use crate::{Settings, Simulate, director};

/// Creates a type-erased engine that records no trace. The settings must be valid.
#[inline(never)]
pub(crate) fn unrecorded(config: dynamic::Config, settings: Settings) -> Box<dyn TypedControl<Dynamic>> {
    if !settings.plan.needs_director() {
        return Box::new(director::start::<Dynamic, ErasedLayout<Silent>>(config, settings));
    }
    // An adaptive plan needs the protocol's observations, which only a recording engine collects.
    let mut engine = director::start::<Dynamic, ErasedLayout<Tracing>>(config, settings);
    engine.build_checked_events_only();
    Box::new(engine)
}

/// Creates a type-erased engine that records a trace. The settings must be valid.
#[inline(never)]
pub(crate) fn recorded(config: dynamic::Config, settings: Settings) -> Box<dyn TypedControl<Dynamic>> {
    Box::new(director::start::<Dynamic, ErasedLayout<Tracing>>(config, settings))
}

/// Creates an erased engine that checks properties. Unless `record` is set, it builds only the trace events that the
/// properties read. The settings must be valid.
#[inline(never)]
pub(crate) fn checked(
    config: dynamic::Config,
    settings: Settings,
    checks: &Checks<Dynamic>,
    record: bool,
) -> Box<CheckedEngine> {
    let threads = if checks.need_one_thread() { 1 } else { settings.threads };
    let mut engine =
        Box::new(director::start::<Dynamic, ErasedLayout<Tracing>>(config, Settings { threads, ..settings }));
    engine.install_monitors(&checks.with_recovery_of(&engine.settings.plan));
    if !record {
        engine.build_checked_events_only();
    }
    engine
}

/// Like [`checked`]. Not generic, so that the engine's methods are compiled only in this crate.
#[inline(never)]
pub(crate) fn checked_with_activity(
    config: dynamic::Config,
    settings: Settings,
    checks: &Checks<Dynamic>,
    record: bool,
) -> Box<dyn TypedControl<Dynamic>> {
    let mut engine = checked(config, settings, checks, record);
    engine.shards.iter_mut().for_each(|shard| shard.activity = Some(Box::default()));
    engine
}

/// Creates an engine specialized for `P`, with messages and timers inline where they fit. The settings must be valid.
pub(crate) fn monomorphized<P: Simulate, R: Recording>(
    config: P::Config,
    settings: Settings,
) -> Box<dyn TypedControl<P>> {
    fn build<P: Simulate, F: Layout<P>>(config: P::Config, settings: Settings) -> Box<dyn TypedControl<P>> {
        Box::new(director::start::<P, F>(config, settings))
    }
    // Only one of these arms is compiled for each protocol.
    if const { fits::<Inline<P::Message>, Inline<P::Timer>>() } {
        build::<P, Shape<Inline<P::Message>, Inline<P::Timer>, R>>(config, settings)
    } else if const { fits::<Inline<P::Message>, Boxed<P::Timer>>() } {
        build::<P, Shape<Inline<P::Message>, Boxed<P::Timer>, R>>(config, settings)
    } else if const { fits::<Boxed<P::Message>, Inline<P::Timer>>() } {
        build::<P, Shape<Boxed<P::Message>, Inline<P::Timer>, R>>(config, settings)
    } else {
        build::<P, Shape<Boxed<P::Message>, Boxed<P::Timer>, R>>(config, settings)
    }
}

/// The engine of a run of `P`.
pub(crate) enum Backend<P: Protocol> {
    Erased(Box<dyn TypedControl<Dynamic>>),
    Monomorphized(Box<dyn TypedControl<P>>),
}

impl<P: Simulate> Backend<P> {
    pub(crate) fn control(&self) -> &dyn Control {
        match self {
            Self::Erased(machine) => &**machine,
            Self::Monomorphized(machine) => &**machine,
        }
    }

    pub(crate) fn control_mut(&mut self) -> &mut dyn Control {
        match self {
            Self::Erased(machine) => &mut **machine,
            Self::Monomorphized(machine) => &mut **machine,
        }
    }

    pub(crate) fn request(&mut self, peerid: u32, request: P::Request) {
        match self {
            Self::Erased(machine) => machine.request(peerid, dynamic::Request::new(request)),
            Self::Monomorphized(machine) => machine.request(peerid, request),
        }
    }

    pub(crate) fn state(&self, peerid: u32) -> Option<&P> {
        match self {
            Self::Erased(machine) => machine.state(peerid).map(Dynamic::downcast_ref),
            Self::Monomorphized(machine) => machine.state(peerid),
        }
    }

    pub(crate) fn duplicate(&self) -> Self
    where
        P: Clone,
    {
        match self {
            Self::Erased(machine) => Self::Erased(machine.duplicate(Dynamic::clone_as::<P>)),
            Self::Monomorphized(machine) => Self::Monomorphized(machine.duplicate(P::clone)),
        }
    }

    pub(crate) fn save(&self) -> Option<(Head, BodyOf<'_, P>)> {
        match self {
            Self::Erased(machine) => {
                let (head, body) = machine.save()?;
                let (message, timer) = (dynamic::Message::downcast_ref::<P>, dynamic::Timer::downcast_ref::<P>);
                Some((head, body.map(Dynamic::downcast_ref, message, timer)))
            }
            Self::Monomorphized(machine) => machine.save(),
        }
    }
}

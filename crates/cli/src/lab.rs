//! Builds a custom lab binary that includes the user's protocols.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use rumormill_experiment::{Embedded, Gallery};
use rumormill_lab_server::networks::Networks;
use rumormill_lab_server::server::status::StatusView;
use rumormill_run::Registry;
use rumormill_sim::Simulate;
use serde::Serialize;

use crate::reproduce::Reproduction;
use crate::{Command, Run};

/// The builder of a lab binary: its protocols, experiments and extensions. The default has none.
#[derive(Default)]
pub struct Lab {
    /// The protocols.
    pub registry: Registry,
    /// The experiments.
    pub gallery: Gallery,
    /// The routes through which the page inspects the systems' servers.
    pub status_views: Vec<StatusView>,
    /// The commands besides the built-in ones.
    pub(crate) commands: Vec<Command>,
    /// The reproductions, by name.
    pub(crate) reproductions: BTreeMap<&'static str, Reproduction>,
    pub(crate) networks: Option<Arc<dyn Networks>>,
}

impl Lab {
    /// Registers a protocol as `name`. The lab uses `Clone` to rewind quickly, and `Serialize` to display a state.
    #[must_use]
    pub fn protocol<P: Simulate + Clone + Serialize>(self, name: &'static str) -> Self {
        Self { registry: self.registry.protocol::<P>(name), ..self }
    }

    /// Like [`Lab::protocol`], for a state that is not `Clone` or not `Serialize`. The lab displays the state's
    /// [debug view](rumormill_core::Launch::debug_view), and rewinds by re-executing the run.
    #[must_use]
    pub fn opaque_protocol<P: Simulate>(self, name: &'static str) -> Self {
        Self { registry: self.registry.opaque_protocol::<P>(name), ..self }
    }

    /// Like [`Lab::protocol`], but also compiles a simulator specialized for this protocol. Unrecorded, unchecked runs
    /// of millions of peers take less time and memory, at the cost of longer builds.
    #[must_use]
    pub fn protocol_monomorphized<P: Simulate + Clone + Serialize>(self, name: &'static str) -> Self {
        Self { registry: self.registry.protocol_monomorphized::<P>(name), ..self }
    }

    /// Adds a folder of experiments, in addition to `./experiments`.
    #[must_use]
    pub fn experiments(self, folder: impl Into<PathBuf>) -> Self {
        Self { gallery: self.gallery.with_folder(folder), ..self }
    }

    /// Adds experiments embedded in the binary, as `(name, source)` pairs. Load the sources with `include_str!`.
    #[must_use]
    pub fn embedded(self, files: &[Embedded]) -> Self {
        Self { gallery: self.gallery.with_embedded(files), ..self }
    }

    /// Adds a command with the name, help and arguments of `R`.
    #[must_use]
    pub fn command<R: Run>(mut self) -> Self {
        self.commands.push(Command::new::<R>());
        self
    }

    /// Adds a published result to `rumormill reproduce`.
    #[must_use]
    pub fn reproduction(mut self, reproduction: Reproduction) -> Self {
        self.reproductions.insert(reproduction.name, reproduction);
        self
    }

    /// Adds the routes through which the page inspects a system's servers.
    #[must_use]
    pub fn status_view(mut self, view: StatusView) -> Self {
        self.status_views.push(view);
        self
    }

    /// Lets the lab join external networks of this kind, in place of any other.
    #[must_use]
    pub fn networks(self, networks: Arc<dyn Networks>) -> Self {
        Self { networks: Some(networks), ..self }
    }

    /// Parses the program's arguments and runs the command. Call it first in `main`, because every real peer process
    /// runs the same binary.
    pub fn main(self) -> ExitCode {
        crate::dispatch::main(self)
    }
}

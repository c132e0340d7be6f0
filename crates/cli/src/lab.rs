//! Builds a custom lab binary that includes the user's protocols.

use std::path::PathBuf;
use std::process::ExitCode;

use rumormill_experiment::{Embedded, Gallery};
use rumormill_run::Registry;
use rumormill_sim::Simulate;
use serde::Serialize;

/// Creates a lab with the protocols and experiments of every system linked into this program. Add your own to it, then
/// call [`Lab::main`].
#[must_use]
pub fn lab() -> Lab {
    Lab { registry: Registry::new(), gallery: Gallery::new() }
}

/// The builder of a lab binary: see [`lab()`].
pub struct Lab {
    registry: Registry,
    gallery: Gallery,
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

    /// Parses the program's arguments and runs the command. Call it first in `main`, because every real peer process
    /// runs the same binary.
    pub fn main(self) -> ExitCode {
        crate::dispatch::main(self.registry, self.gallery)
    }
}

//! A workbench for distributed systems: write a protocol once, simulate it, run it as real processes, and watch it.
//!
//! | Feature | Adds |
//! |-|-|
//! | none | the SDK: [`prelude`], [`core`], [`sim`] and [`check`] |
//! | `charts` | `charts`: hierarchical statecharts |
//! | `net` | `net`: real peers over QUIC |
//! | `mesh` | `mesh`: statecharts that communicate across processes |
//! | `lab` | `lab()`, the command line and the lab without any built-in system |
//! | `systems` | all of the above, and the built-in systems: `protocols` and `community`, their experiments and commands |
//! | `jobs` | `systems`, and `ring map` with its WebAssembly interpreter |
//! | `workbench` | `lab`, every built-in experiment and the `rumormill` program, without the systems' servers |
//! | `binary` (default) | `jobs` and `workbench`: the whole `rumormill` program |
#![doc = ""]
#![doc = include_str!("../docs/first-protocol.md")]

// The examples name this crate as a user's code does.
#[cfg(feature = "workbench")]
extern crate self as rumormill;

// Only the binary uses them. They are here because cargo starts a binary when all its libraries are finished, but a
// library as soon as its dependencies are type-checked.
#[cfg(feature = "workbench")]
#[doc(hidden)]
pub mod examples;
pub mod prelude;
#[doc = include_str!("../docs/properties.md")]
pub mod properties {}
#[cfg(feature = "systems")]
pub mod protocols;
pub mod sim;

pub use {rumormill_check as check, rumormill_core as core};

#[cfg(feature = "charts")]
pub use rumormill_charts as charts;
#[cfg(feature = "mesh")]
pub use rumormill_mesh as mesh;
#[cfg(feature = "net")]
pub use rumormill_net as net;

#[cfg(feature = "lab")]
pub use rumormill_cli::{self as cli, Lab};

#[cfg(feature = "systems")]
pub use rumormill_community_service as community;

/// Creates a lab with the built-in systems of the enabled features. Add your own protocols and experiments to it, then
/// call [`Lab::main`].
#[cfg(feature = "lab")]
#[must_use]
pub fn lab() -> Lab {
    let mut lab = Lab::default();
    for add_to in SIMULATIONS.iter().chain(SERVERS) {
        lab = add_to(lab);
    }
    lab
}

/// The functions that add the protocols, experiments and reproductions of the built-in systems to a lab.
#[cfg(feature = "lab")]
const SIMULATIONS: &[fn(Lab) -> Lab] = cfg_select! {
    any(feature = "systems", feature = "workbench") => &[
        rumormill_community_experiments::add_to,
        rumormill_dht_experiments::add_to,
        rumormill_flood_service::add_to,
        rumormill_membership_service::add_to,
        rumormill_overlay_experiments::add_to,
        rumormill_raft_service::add_to,
        rumormill_store_experiments::add_to,
    ],
    _ => &[],
};

/// The functions that add the commands and status views of their servers.
#[cfg(feature = "lab")]
const SERVERS: &[fn(Lab) -> Lab] = cfg_select! {
    feature = "systems" => &[
        rumormill_charts_service::add_to,
        rumormill_community_service::add_to,
        rumormill_dht_service::add_to,
        rumormill_overlay_service::add_to,
        rumormill_store_service::add_to,
    ],
    _ => &[],
};

/// Runs the Rust code in the remaining pages of the manual as doctests.
#[cfg(doctest)]
mod manual {
    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/bitdrizzle.md")]
    mod bitdrizzle {}

    #[cfg(feature = "mesh")]
    #[doc = include_str!("../docs/charts.md")]
    mod charts {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/community.md")]
    mod community {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/composing.md")]
    mod composing {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/content.md")]
    mod content {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/dht.md")]
    mod dht {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/lock-step.md")]
    mod lock_step {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/raft.md")]
    mod raft {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/ring.md")]
    mod ring {}

    #[cfg(feature = "net")]
    #[doc = include_str!("../docs/services.md")]
    mod services {}

    #[cfg(feature = "systems")]
    #[doc = include_str!("../docs/swim.md")]
    mod swim {}

    #[doc = include_str!("../docs/views.md")]
    mod views {}
}

//! The macros that the releases export, with each kind of argument. Nothing here runs.
#![allow(dead_code, reason = "expanding a macro is the check")]

use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::{
    Command, CommandResult, Context, Exit, Experiments, NetworkSource, Protocols, Run, StatusView, register,
};

rumormill_service::error_responses! {
    Private { 404: "Not found." }
    pub(crate) Shared { 400: "Invalid.", 503: "Stopped.", }
}

fn error_responses() {
    implements! { Private, Shared: utoipa::IntoResponses; }
}

/// A subcommand defined by a downstream crate.
#[derive(clap::Parser)]
struct Hello;

impl Run for Hello {
    fn run(self, _: &Context) -> CommandResult {
        Ok(Exit::Success)
    }
}

register!(Command::new::<Hello>());
register!(Experiments(&[]));
register!(Protocols(|registry| registry));
register!(StatusView(axum::Router::new));
register!(NetworkSource(crate::value));
register!(Reproduction { name: "", title: "", source: "", about: "", seconds: 0, parts: &[], run: |_| crate::value() });

mod roles {
    use rumormill_core::roles::HasRole;
    use rumormill_core::{Byzantine, Protocol};
    use rumormill_flood_protocol::Flood;

    rumormill_core::roles! {
        /// Attributes are allowed on the enum and on its roles.
        #[derive(Debug)]
        pub(crate) enum Node {
            /// The first role.
            Honest(Flood),
            Liar(Byzantine<Flood>),
        }
    }

    fn implementations() {
        implements! { Node: Protocol + HasRole<Flood> + HasRole<Byzantine<Flood>>; }
    }
}

fn assertions(count: u32) {
    rumormill_assert::always!(count < 3);
    rumormill_assert::always!(count < 3, "{count} is more than {}", 2);
    rumormill_assert::sometimes!(count == 2, "two");
}

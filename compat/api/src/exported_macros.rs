//! The macros that 6e0076a exports, with each kind of argument. Nothing here runs.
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

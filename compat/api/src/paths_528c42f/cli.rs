//! Additions to the public API of `rumormill_cli` in release 528c42f.

mod client {
    use rumormill_cli::client::config;

    use std::time::Duration;
    use ureq::{config::ConfigBuilder, typestate::AgentScope};

    fn items() {
        functions! { config(Duration) -> ConfigBuilder<AgentScope>; }
    }
}

mod output {
    use rumormill_cli::output::write_text;
}

mod token {
    use rumormill_cli::token::protect_restored;

    use rumormill_cli::Failure;
    use std::path::Path;

    fn items() {
        functions! { protect_restored(&Path) -> Result<(), Failure>; }
    }
}

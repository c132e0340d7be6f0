//! Additions to the public API of `rumormill_lab_server` in release 528c42f.

mod server_status {
    use rumormill_lab_server::server::status::agent_config;

    use ureq::{config::ConfigBuilder, typestate::AgentScope};

    fn items() {
        functions! { agent_config() -> ConfigBuilder<AgentScope>; }
    }
}

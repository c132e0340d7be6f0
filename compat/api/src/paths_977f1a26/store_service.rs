//! Additions to the public API of `rumormill_store_service` in release 977f1a26.

mod movies {
    use rumormill_store_service::movies::{ServerState, Servers, ServersError};

    use rumormill_store_protocol::Service;
    use std::fmt::Debug;

    fn items() {
        variants! { ServerState { Service(Service), Unreachable, Spare, CatchingUp, LeaseExpired } }
        methods! { ServerState { service(ServerState) -> Option<Service> } }
        implements! { ServerState: Copy + Debug + Eq + Send + Sync; }
    }

    fn generic_1<This: Servers>() {
        methods! { This as Servers { states(&mut This) -> Result<Vec<ServerState>, ServersError> } }
    }
}

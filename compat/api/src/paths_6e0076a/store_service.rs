//! Additions to the public API of `rumormill_store_service` in release 6e0076a.

mod root {
    use rumormill_store_service::{
        CLUSTER_FILE, Cluster, ClusterError, DISK_FORMAT, FrontEnd, Keeper, LaunchSpec, LogCallback, MAX_BUSY_POLL_US,
        MAX_PLACES, Neighbors, Place, Process, Ready, Recipe, Replica, ServeError, Settings, Supervisor,
        SupervisorError, Tell, movies,
    };

    use rumormill_net::NodeError;
    use std::sync::Arc;

    fn items() {
        implements! { ServeError: From<ClusterError>; ServeError: From<ClusterError> + From<NodeError>; }
        variants! { ServeError { Token(std::io::Error) } }
        aliases! { LogCallback = Arc<dyn Fn(&str)>; }
    }
}

mod movies {
    use rumormill_store_service::movies::{Embedded, Remote, Servers, ServersError, data};

    fn items() {
        let _: Option<&dyn Servers> = None;
    }
}

mod movies_data {
    use rumormill_store_service::movies::data::{Data, DataError, MOVIES, RATINGS, Summary};
}

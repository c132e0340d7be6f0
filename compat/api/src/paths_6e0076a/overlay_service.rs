//! Additions to the public API of `rumormill_overlay_service` in release 6e0076a.

mod root {
    use rumormill_overlay_service::{overlay, tracker};
}

mod overlay {
    use rumormill_overlay_service::overlay::{
        About, Api, Contact, ContactError, Forward, Forwarded, Known, Link, Links, Node, NodeInfo, Other, OverlayError,
        Reasons, Settings,
    };

    use rumormill_core::ParameterError;
    use rumormill_net::{NodeError, Stopped};
    use rumormill_service::problem::Problem;
    use utoipa::ToSchema;

    fn items() {
        implements! {
            About, Forward, Link, NodeInfo, Reasons: ToSchema; Problem: From<OverlayError>;
            OverlayError: From<NodeError> + From<ParameterError> + From<Stopped>;
        }
        methods! { NodeInfo as From<&Known> { from(&Known) -> NodeInfo; from(&Known) -> NodeInfo } }
    }
}

mod tracker {
    use rumormill_overlay_service::tracker::{Server, Settings, TrackerError, journal};

    use rumormill_overlay_service::tracker::journal::JournalError;
    use rumormill_service::auth::AccessToken;

    fn items() {
        implements! { TrackerError: From<JournalError>; }
    }

    async fn asynchronous() {
        methods! { Server { start_with_token(Settings, Option<AccessToken>).await -> Result<Server, TrackerError> } }
    }
}

mod tracker_journal {
    use rumormill_overlay_service::tracker::journal::{Entry, JOURNAL_FILE, JournalError, What, replay};

    use rumormill_overlay_service::tracker::TrackerError;
    use std::path::PathBuf;

    fn items() {
        variants! { JournalError { NewerFormat { path: PathBuf, found: u32 } } }
        implements! { TrackerError: From<JournalError>; }
    }
}
